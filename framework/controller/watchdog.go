package controller

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/internal/base/goexit"
)

const (
	// blockedAfter is how long a callback may take. It is counted in ticks, so that the time in
	// which the process was suspended does not count.
	blockedAfter  = 10 * time.Second
	watchdogTicks = 20
	maxStackBytes = 4 << 10
	maxDumpBytes  = 64 << 20
)

const errStopping controllercore.Stalled = "the leading instance is stopping"

// A watchdog runs the kind's callbacks, one at a time, on a goroutine that it can leave behind.
type watchdog struct {
	limit     time.Duration
	ctx       context.Context // of Serve
	log       *slog.Logger
	calls     chan func()
	returned  chan struct{}
	exited    chan struct{}
	goroutine []byte        // how its part of a dump of all stacks begins
	busy      time.Duration // in calls that have returned in time, since wasSlow

	mu    sync.Mutex
	state blockState
}

// A blockState is what an instance knows of its last callback that has blocked.
type blockState struct {
	Last *controllercore.Block `json:",omitempty"`
	// Blocked is true until that callback returns.
	Blocked bool `json:",omitempty"`
	since   time.Time
}

func startWatchdog(ctx context.Context, limit time.Duration, log *slog.Logger, exited func(error)) *watchdog {
	w := &watchdog{limit: limit, ctx: ctx, log: log,
		calls: make(chan func()), returned: make(chan struct{}, 1), exited: make(chan struct{})}
	go func() {
		defer close(w.exited)
		header := make([]byte, 64)
		w.goroutine, _, _ = bytes.Cut(header[:runtime.Stack(header, false)], []byte("["))
		for call := range w.calls {
			goexit.Notify(call, exited)
			w.returned <- struct{}{}
		}
	}()
	return w
}

// stop waits for the goroutine, unless that is blocked.
func (w *watchdog) stop() {
	close(w.calls)
	if !w.status().Blocked {
		<-w.exited
	}
}

// status accepts nil, since simulations have no watchdog.
func (w *watchdog) status() blockState {
	if w == nil {
		return blockState{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state.Blocked && len(w.returned) > 0 {
		<-w.returned
		w.state.Blocked = false
		w.log.Warn("the blocked callback has returned; its result is discarded", "object", w.state.Last.Object)
	}
	return w.state
}

// run calls f, unless an earlier call is blocked. After an error, which is a controllercore.Stalled, the
// caller must not read what f writes. Block is set if f itself has exceeded the limit. Handlers only.
func (w *watchdog) run(object string, f func()) (block *controllercore.Block, err error) {
	if w.status().Blocked {
		return nil, controllercore.Stalled("a callback of the kind has blocked the leading instance, and no standby has taken over " +
			"(allowed meanwhile: reads and forced deletions)")
	}
	if w.ctx.Err() != nil { // slow callbacks must not add up
		return nil, errStopping
	}
	began := time.Now()
	w.calls <- f
	ticker := time.NewTicker(w.limit / watchdogTicks)
	defer ticker.Stop()
	for range watchdogTicks {
		select {
		case <-w.returned:
			w.busy += min(time.Since(began), w.limit)
			return nil, nil
		case <-ticker.C:
		}
		if w.ctx.Err() != nil {
			w.abandon(object)
			return nil, errStopping
		}
	}
	block = w.abandon(object)
	return block, controllercore.Stalled(fmt.Sprintf("the kind's code has not returned after %v: %s", w.limit, block.Stack))
}

// wasSlow reports whether the callbacks since its last call have together exceeded the limit of one.
// It accepts nil. Handlers only.
func (w *watchdog) wasSlow() bool {
	if w == nil {
		return false
	}
	slow := w.busy > w.limit
	w.busy = 0
	return slow
}

func (w *watchdog) abandon(object string) *controllercore.Block {
	block := &controllercore.Block{Call: rand.Text(), Object: object, Stack: w.stack(), Count: 1}
	w.log.Error("a callback of the kind is blocked; this instance calls none until it returns", "object", object, "stack", block.Stack)
	w.mu.Lock()
	defer w.mu.Unlock()
	if last := w.state.Last; last != nil {
		block.Count += last.Count
	}
	w.state = blockState{Last: block, Blocked: true, since: time.Now()}
	return block
}

// stack returns the frames of the callback, the outermost first: a problem has room for only a few.
func (w *watchdog) stack() string {
	dump := make([]byte, 1<<20)
	n := runtime.Stack(dump, true)
	for n == len(dump) && n < maxDumpBytes {
		dump = make([]byte, 4*n)
		n = runtime.Stack(dump, true)
	}
	_, own, _ := bytes.Cut(dump[:n], append([]byte("\n"), w.goroutine...))
	own, _, _ = bytes.Cut(own, []byte("\n\n"))
	lines := strings.Split(string(own), "\n")[1:]
	var frames []string
	for ; len(lines) >= 2 && !strings.Contains(lines[0], kindFrame); lines = lines[2:] {
		function := lines[0][:max(strings.LastIndexByte(lines[0], '('), 0)]
		place, _, _ := strings.Cut(strings.TrimSpace(lines[1]), " +0x")
		frames = append(frames, function+" at "+place)
	}
	slices.Reverse(frames)
	return fmt.Sprintf("%.*s", maxStackBytes, strings.Join(frames, "\n"))
}

// guard returns cfg with callbacks that run under the watchdog.
func (w *watchdog) guard(cfg controllercore.Config) controllercore.Config {
	guarded := cfg
	guarded.Pass = func(in controllercore.Input) controllercore.Result {
		var r controllercore.Result
		if block, stalled := w.run(in.Name, func() { r = cfg.Pass(in) }); stalled != nil {
			return controllercore.Result{Stalled: true, Block: block}
		}
		return r
	}
	guarded.Admit = func(old *controllercore.Record, text json.RawMessage, edit bool) (json.RawMessage, json.RawMessage, error) {
		var spec, status json.RawMessage
		var err error
		if _, stalled := w.run("", func() { spec, status, err = cfg.Admit(old, text, edit) }); stalled != nil {
			return nil, nil, stalled
		}
		return spec, status, err
	}
	guarded.AdmitInput = func(verb controllercore.Verb, name string, text json.RawMessage) (json.RawMessage, error) {
		var payload json.RawMessage
		var err error
		if _, stalled := w.run("", func() { payload, err = cfg.AdmitInput(verb, name, text) }); stalled != nil {
			return nil, stalled
		}
		return payload, err
	}
	return guarded
}
