package services

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/servicedial"
	"github.com/meros-project/meros/offer"
)

// lookupTimeout is how long the first use of a name waits for the master.
const lookupTimeout = time.Second

// A Directory follows the master's endpoints, stores them and looks names up. It is part of a Server,
// or runs alone on a slave that serves no names, where it needs no privileges. Its methods are safe
// for concurrent use.
type Directory struct {
	cfg  Config
	wake chan struct{}

	mu        sync.Mutex
	catalog   *catalog
	dirty     bool          // catalog differs from served
	served    *catalog      // lookups are answered from it
	published chan struct{} // closed when served is replaced
	dialled   bool          // Addresses has been called, perhaps before a restart

	// These belong to Run.
	file  stateLog[catalog]
	store func(*catalog) error
}

// NewDirectory returns a Directory that runs alone, with the copy that is stored in dir. follow is as
// Config.Follow.
func NewDirectory(dir string, follow func(message.FollowServices), log *slog.Logger) *Directory {
	return newDirectory(Config{Dir: dir, Follow: follow, Logger: log}, netip.Prefix{})
}

// RemoveDirectory deletes what a Directory has stored in dir.
func RemoveDirectory(dir string) (err error) {
	for _, name := range []string{catalogFile, catalogFile + changesSuffix} {
		if failure := os.Remove(filepath.Join(dir, name)); !errors.Is(failure, fs.ErrNotExist) {
			err = errors.Join(err, failure)
		}
	}
	return err
}

func newDirectory(cfg Config, subnet netip.Prefix) *Directory {
	path := filepath.Join(cfg.Dir, catalogFile)
	d := &Directory{cfg: cfg, wake: make(chan struct{}, 1), published: make(chan struct{}), dirty: true}
	d.file = &changeLog[catalog, catalogChange]{path: path, diff: (*catalog).changeSince}
	d.store = d.file.save

	var err error
	if d.catalog, err = loadCatalog(path, subnet); err != nil {
		cfg.Logger.Warn("discarding the stored endpoints; names resolve again once a master leads", "err", err)
	}
	d.served = d.catalog.snapshot()
	d.dialled = len(d.catalog.followed()) > 0
	return d
}

func (d *Directory) lookupsOnly() bool { return !d.catalog.subnet.IsValid() }

// Run keeps a Directory that runs alone up to date, until ctx ends.
func (d *Directory) Run(ctx context.Context) {
	defer d.storeInBackground()()
	expiry := time.NewTicker(keepUnknown)
	defer expiry.Stop()

	hadNames := len(d.served.Services) > 0 // a cluster without services gets no file
	for {
		if cat, changed := d.nextCatalog(); changed {
			d.publish(cat)
			hadNames = hadNames || len(cat.Services) > 0
			if hadNames {
				_ = d.store(cat) // storeInBackground logs failures
			}
		}
		select {
		case <-d.wake:
		case <-expiry.C:
		case <-ctx.Done():
			return
		}
	}
}

// nextCatalog drops the expired names, and returns what is to be served.
func (d *Directory) nextCatalog() (next *catalog, changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if dropped := d.catalog.expire(time.Now()); len(dropped) > 0 {
		d.cfg.Follow(message.FollowServices{Unfollow: dropped})
		d.dirty = true
	}
	if !d.dirty {
		return d.served, false
	}
	d.dirty = false
	return d.catalog.snapshot(), true
}

func (d *Directory) publish(next *catalog) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.served = next
	close(d.published)
	d.published = make(chan struct{})
}

// Connected asks a new master for the names in use.
func (d *Directory) Connected() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.catalog.parts = nil
	d.begin()
}

func (d *Directory) begin() {
	m := message.FollowServices{Begin: true, Follow: d.catalog.followed(), HeldPorts: message.DigestOfPorts(d.catalog.Ports)}
	if d.lookupsOnly() {
		m.Lookups = true
		// Release 14 reads only Begin, and takes it to mean that this slave serves names.
		m.Begin = d.dialled
	}
	d.cfg.Follow(m)
}

// Update takes a message from the master. It does not wait for the kernel.
func (d *Directory) Update(m *message.Services) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.catalog.update(m, time.Now()) {
		return
	}
	if d.lookupsOnly() {
		d.catalog.Ports = nil
	}
	for _, p := range d.catalog.Ports {
		if p.UDP { // a datagram cannot wait in the relay for its first use
			d.use(p.Name, false)
		}
	}
	d.markDirty()
}

func (d *Directory) markDirty() {
	d.dirty = true
	d.wakeUp()
}

func (d *Directory) wakeUp() { signal(d.wake) }

func (d *Directory) use(name string, outside bool) bool {
	if known := d.catalog.Services[name]; known != nil && !known.Used {
		d.dirty = true // stored with the next check
	}
	follow, ok := d.catalog.use(name, outside, time.Now())
	if follow {
		d.cfg.Follow(message.FollowServices{Follow: []string{name}})
	}
	return ok
}

var errNoAnswer = errors.New("no master has answered")

// lookup returns a service as it is served, or nil if there is no such name. In a large
// cluster the first use of a name waits for the master.
func (d *Directory) lookup(ctx context.Context, name string, outside bool) (*service, error) {
	var timeout <-chan time.Time
	for {
		d.mu.Lock()
		ok := d.use(name, outside)
		found, all, published := d.served.Services[name], d.served.All, d.published
		d.mu.Unlock()
		switch {
		case found != nil && (found.Exists || found.IP.IsValid()):
			return found, nil
		case all || found != nil && found.Answered:
			return nil, nil
		case !ok:
			return nil, errNoAnswer
		case timeout == nil:
			timeout = time.After(lookupTimeout)
		}
		select {
		case <-published:
		case <-timeout:
			return nil, errNoAnswer
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Withdraw drops the endpoint of one of this slave's tasks, without waiting for a master.
func (d *Directory) Withdraw(name string, slave offer.SlaveID, framework offer.FrameworkID, task offer.TaskID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if found := d.catalog.Services[name]; found != nil {
		isTask := func(e offer.Endpoint) bool { return e.Slave == slave && e.Framework == framework && e.Task == task }
		found.Endpoints = slices.DeleteFunc(slices.Clone(found.Endpoints), isTask)
		found.unavailable = slices.DeleteFunc(slices.Clone(found.unavailable), isTask)
		d.markDirty()
	}
}

// Addresses is a servicedial.Lookup. A slave that serves names answers with the virtual IP, because
// its rules also know the bridge's containers and the hosts that are down.
func (d *Directory) Addresses(ctx context.Context, t servicedial.Target) (servicedial.Answer, error) {
	d.mu.Lock()
	if !d.dialled && d.lookupsOnly() {
		d.dialled = true
		d.begin()
	}
	members := d.served.Members
	d.mu.Unlock()

	if member, below := strings.CutSuffix(t.Name, "."+memberDomain); below && len(members[member]) > 0 {
		return t.At(members[member]...), nil
	}
	found, err := d.lookup(ctx, t.Name, false)
	if err != nil {
		return servicedial.Answer{}, err
	}
	if found == nil {
		return t.Among(nil), nil
	}

	answer := t.Among(found.Endpoints)
	if len(answer.Addresses) > 0 && found.IP.IsValid() {
		return t.At(found.IP), nil
	}
	return answer, nil
}
