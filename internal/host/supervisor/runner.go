//go:build unix

package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Runner is an isolation.Runner that runs containers under supervisor processes.
type Runner struct {
	cfg    Config
	events func(isolation.Event)
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     goexit.Group
	slots  chan struct{} // one element for each container that is being prepared
	pool   *pool
	pids   *pidCounter

	memoryLock *os.File // of Config.Memory; nil without one

	gateTimeout, claimTimeout time.Duration // the constants, or less in tests

	mu         sync.Mutex
	containers map[string]*container
	closed     bool
}

var _ isolation.Runner = (*Runner)(nil)

// New returns a Runner that does nothing until Open.
func New(cfg Config) *Runner {
	if cfg.Isolation == nil {
		cfg.Isolation = isolation.Chain{process.New(process.Config{})}
	}
	if cfg.Starts <= 0 {
		cfg.Starts = 2 * runtime.NumCPU()
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	p := &pool{capacity: maxContainers, idleTimeout: idleTimeout, reserve: cfg.Ready, watched: map[*supervisorProcess]bool{},
		onError: func(err error) { cfg.Logger.Warn("failed to start a spare supervisor", "err", err) }}
	return &Runner{cfg: cfg, containers: map[string]*container{}, slots: make(chan struct{}, cfg.Starts), pool: p,
		pids: newPIDCounter(), gateTimeout: gateTimeout, claimTimeout: claimTimeout, wg: goexit.Group{Exited: cfg.Exited}}
}

// outputLimits returns the size of a container's output files, and how many full ones are kept.
func (c Config) outputLimits(spec *isolation.Spec) (bytes int64, files int) {
	own := offer.Streams{}
	if spec.Streams != nil {
		own = *spec.Streams
	}
	return cmp.Or(own.OutputBytes, c.OutputBytes, DefaultOutputBytes), max(0, cmp.Or(own.OutputFiles, c.OutputFiles, DefaultOutputFiles))
}

// Open implements isolation.Runner. It fails if Main was not called in this process.
func (r *Runner) Open(known []string, events func(isolation.Event)) error {
	if !Entered() {
		return errors.New("the program does not call slave.Supervise first in main, so it cannot supervise tasks")
	}
	err := r.makeDirs()
	if err == nil {
		err = r.openMemory()
	}
	if err != nil {
		return err
	}
	r.events = events
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if err := r.recoverContainers(known); err != nil {
		return err
	}
	namespaces := slices.ContainsFunc(r.cfg.Isolation, func(i isolation.Isolator) bool { return i.Name() == "namespace" })
	r.spawn(func() { r.pool.warmUp(namespaces && os.Geteuid() != 0) })
	r.spawn(func() { reapOrphans(r.ctx) })
	return nil
}

// recoverContainers shows the known containers of an earlier run to the isolators, and removes the
// others. It also removes those of an earlier boot, which the slave may still list as known.
func (r *Runner) recoverContainers(known []string) error {
	keep := map[string]string{}
	for _, c := range known {
		keep[r.dir(c)] = c
	}
	found, err := r.listAll()
	if err != nil {
		return fmt.Errorf("runtime dir: %w", err)
	}
	former, _ := listContainers(r.cfg.FormerMemory)
	for dir, o := range former {
		if keep[dir] != "" {
			found[dir] = o
		}
	}
	var running []isolation.Recovered
	var orphans, kept []string
	for dir, o := range found {
		id := keep[dir]
		if id == "" || o.ofEarlierBoot() {
			orphans = append(orphans, dir)
			continue
		}
		spec := o.Spec
		if spec == nil { // its launch record is unreadable, but it may be running
			spec = &isolation.Spec{Container: id}
		}
		var first proctree.ID
		_ = readRecord(dir, processKind, &first)
		running = append(running, isolation.Recovered{Spec: spec, PID: first.PID})
		kept = append(kept, dir)
	}
	if len(kept) > 0 {
		_, _ = sealedProgram(kept...) // without a copy, supervisors run from the program's file
	}
	if err := r.cfg.Isolation.Recover(r.ctx, running); err != nil {
		return err
	}
	for _, dir := range orphans {
		c := &container{r: r, dir: dir, wake: make(chan struct{}, 1), kill: killForced, orphan: true}
		if s := found[dir].Spec; s != nil {
			c.id = s.Container
		}
		r.spawn(func() { c.removeOrphan(found[dir].ofEarlierBoot()) })
	}
	return nil
}

// spawn runs f on a goroutine that Close waits for. After Close it returns false instead.
func (r *Runner) spawn(f func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.wg.Go(f)
	}
	return !r.closed
}

// add registers a container. It returns false if the ID is taken.
func (r *Runner) add(id, dir string) (*container, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.containers[id] != nil {
		return nil, false
	}
	c := &container{r: r, id: id, dir: dir, wake: make(chan struct{}, 1)}
	r.containers[id] = c
	return c, true
}

func (r *Runner) get(id string) *container {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.containers[id]
}

// Ready returns how many containers could start now without waiting for a supervisor to start.
func (r *Runner) Ready() int { return r.pool.ready() }

// Start implements isolation.Runner.
func (r *Runner) Start(spec *isolation.Spec, recovered bool) {
	if c, ok := r.add(spec.Container, r.newDir(spec)); ok {
		c.leaseUntil = spec.LeaseUntil
		r.spawn(func() { c.start(spec, recovered) })
	}
}

// Adopt implements isolation.Runner.
func (r *Runner) Adopt(id string) {
	if c, ok := r.add(id, r.dir(id)); ok {
		r.spawn(func() { c.takeOver(true) })
	}
}

// Kill implements isolation.Runner.
func (r *Runner) Kill(id string, surely bool) {
	level := killGraceful
	if surely {
		level = killForced
	}
	if c := r.get(id); c != nil {
		c.requestKill(level)
	}
}

// Update implements isolation.Runner.
func (r *Runner) Update(id string, resources resource.Resources, limits []offer.Limit) {
	if c := r.get(id); c != nil {
		c.update(&allowance{resources, limits})
	}
}

// Renew implements isolation.Runner.
func (r *Runner) Renew(id string, until time.Duration) {
	if c := r.get(id); c != nil {
		c.renew(until)
	}
}

// Forget implements isolation.Runner.
func (r *Runner) Forget(id string) {
	r.mu.Lock()
	c := r.containers[id]
	delete(r.containers, id)
	r.mu.Unlock()
	if c == nil {
		c = &container{r: r, id: id, dir: r.dir(id)}
	}
	r.spawn(func() {
		if err := os.RemoveAll(c.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			r.cfg.Logger.Warn("failed to remove a container's files", "container", id, "err", err)
		}
	})
}

// Try runs one container under other isolators than the Runner's, and returns its last event, which
// the Runner's receiver does not get. It must be called after Open. If ctx ends first, the next Open
// removes what is left of the container.
func (r *Runner) Try(ctx context.Context, spec *isolation.Spec, isolators isolation.Chain) (isolation.Event, error) {
	trial := New(Config{Dir: r.cfg.Dir, Memory: r.cfg.Memory, Isolation: isolators, Logger: r.cfg.Logger})
	trial.pool = r.pool
	trial.ctx, trial.cancel = context.WithCancel(ctx)
	defer trial.cancel()
	var last isolation.Event
	trial.events = func(ev isolation.Event) { last = ev }
	c, _ := trial.add(spec.Container, trial.newDir(spec))
	c.start(spec, false)
	if c.keepsPlace {
		r.pool.release(c.supervisor)
	}
	if err := ctx.Err(); err != nil {
		return isolation.Event{}, err
	}
	_ = os.RemoveAll(c.dir)
	return last, nil
}

// Close implements isolation.Runner.
func (r *Runner) Close() error {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	if r.cancel != nil {
		r.cancel()
	}
	r.pool.close() // first: a start may be blocked on a supervisor that does not read
	r.wg.Wait()
	r.closeMemory()
	return nil
}
