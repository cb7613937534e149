package marathon

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// A bus tells events to those who listen. One who does not keep up is cut.
type bus struct {
	max int
	log *slog.Logger

	mu        sync.Mutex
	listeners []*listener
	urls      map[string]*listener // that events are posted to
	open      func(url string, l *listener) bool
}

// maxUnheard is how many events wait for one listener.
const maxUnheard = 10_000

// A listener gets events of some types, or all.
type listener struct {
	types  []string
	lossy  bool       // it misses events instead of being cut
	events chan event // closed when the listener is cut
}

type event struct {
	kind     string
	data     []byte   // JSON on one line
	subjects []string // the ids that a listener must be allowed to view
}

func newBus(most int, log *slog.Logger) *bus {
	return &bus{max: most, log: log, urls: map[string]*listener{}}
}

// listen begins to listen; an error says that too many do already.
func (b *bus) listen(types []string) (*listener, *spec.Error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.listeners) >= b.max {
		return nil, marathoncore.Errorf(503, "Too many event listeners (allowed: %d).", len(b.listeners))
	}
	l := &listener{types: types, events: make(chan event, maxUnheard)}
	b.listeners = append(b.listeners, l)
	return l, nil
}

// leave ends a listener.
func (b *bus) leave(l *listener) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cut(l)
}

func (b *bus) cut(l *listener) {
	if i := slices.Index(b.listeners, l); i >= 0 {
		b.listeners = slices.Delete(b.listeners, i, i+1)
		close(l.events)
	}
}

// publish tells an event. It does not block.
func (b *bus) publish(n marathoncore.Notice) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var e event
	for _, l := range slices.Clone(b.listeners) {
		if len(l.types) > 0 && !slices.Contains(l.types, n.Type) {
			continue
		}
		if e.kind == "" {
			all := map[string]any{"eventType": n.Type, "timestamp": n.Time}
			maps.Copy(all, n.Fields)
			data, err := json.Marshal(all)
			if err != nil {
				b.log.Error("failed to encode an event", "type", n.Type, "err", err)
				return
			}
			e = event{n.Type, data, subjects(n.Fields)}
		}
		heard := false
		select {
		case l.events <- e:
			heard = true
		default:
		}
		switch {
		case heard:
		case l.lossy:
			b.log.Warn("dropping an event: too many are waiting to be posted to a subscriber")
		default:
			b.log.Warn("disconnecting an event listener that is too slow")
			b.cut(l)
		}
	}
}

// callbackPrefix is that of the keys in the store that name the addresses to which events are posted.
const callbackPrefix = "callback/"

// callbacks sets the addresses to which events are posted.
func (b *bus) callbacks(urls []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, url := range slices.Sorted(maps.Keys(b.urls)) {
		if !slices.Contains(urls, url) {
			b.cut(b.urls[url])
			delete(b.urls, url)
		}
	}
	for _, url := range urls {
		b.post(url)
	}
}

// post begins to post events to an address, where there is somebody to do it.
func (b *bus) post(url string) {
	if b.urls[url] != nil {
		return
	}
	l := &listener{events: make(chan event, maxUnheard), lossy: true}
	if b.open == nil || !b.open(url, l) {
		l = &listener{events: make(chan event)}
	} else {
		b.listeners = append(b.listeners, l)
	}
	b.urls[url] = l
}

func (b *bus) addresses() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]string{}, slices.Sorted(maps.Keys(b.urls))...)
}

// add and drop change one address.
func (b *bus) add(url string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.post(url)
}

func (b *bus) drop(url string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l := b.urls[url]; l != nil {
		b.cut(l)
		delete(b.urls, url)
	}
}

// deliver posts what a listener hears until it is cut or ctx ends. An address that fails is left alone for a while.
func deliver(ctx context.Context, l *listener, post func(ctx context.Context, data []byte) error, pause func(ctx context.Context)) {
	for {
		select {
		case <-ctx.Done():
			return
		case e, ok := <-l.events:
			if !ok {
				return
			}
			if post(ctx, e.data) != nil {
				pause(ctx)
			}
		}
	}
}
