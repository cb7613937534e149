package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// A filesWorld is three masters in processes of their own that share a directory store. Two slaves
// and a client are in this process, so its growth bounds each one's.
type filesWorld struct {
	dir     string
	masters *children
	slaves  [2]*meteredSlave
	client  *client.Client
	store   *files.Client
	jobs    *jobclient.Client

	stopSlaves context.CancelFunc
	running    sync.WaitGroup

	mu    sync.Mutex
	marks []*receiveMark
}

// A meteredSlave is a slave's network, and counts the bytes that it receives.
type meteredSlave struct {
	network
	world      *filesWorld
	received   atomic.Int64
	registered chan time.Time
	err        error // of its run
}

type meteredConn struct {
	net.Conn
	slave *meteredSlave
}

type receiveMark struct {
	left    int
	reached func()
}

func (s *meteredSlave) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := s.network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return meteredConn{c, s}, nil
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.slave.received.Add(int64(n))
	w := c.slave.world
	w.mu.Lock()
	defer w.mu.Unlock()
	w.marks = slices.DeleteFunc(w.marks, func(m *receiveMark) bool {
		if m.left -= n; m.left <= 0 {
			m.reached()
		}
		return m.left <= 0
	})
	return n, err
}

// afterReceiving calls f as soon as the slaves have received so many more bytes, and returns a wait for that.
func (w *filesWorld) afterReceiving(bytes int, f func()) (wait func(context.Context) error) {
	done := make(chan struct{})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.marks = append(w.marks, &receiveMark{bytes, func() { f(); close(done) }})
	return func(ctx context.Context) error {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// startFilesWorld returns once a job has run. Close the world, also after an error.
func startFilesWorld(ctx context.Context, r *report) (w *filesWorld, err error) {
	w = &filesWorld{}
	ctx, w.stopSlaves = context.WithCancel(ctx)
	if w.dir, err = meros.TempDir("files"); err != nil {
		return w, err
	}
	if w.masters, err = startChildren(w.dir, r, 3); err != nil {
		return w, err
	}
	for i := range w.masters.specs {
		w.masters.specs[i].BatchStore, w.masters.specs[i].Files = 64<<20, filepath.Join(w.dir, "store")
		if err := w.masters.start(i); err != nil {
			return w, err
		}
	}
	for i := range w.slaves {
		m, name := &meteredSlave{world: w, registered: make(chan time.Time, 64)}, fmt.Sprint("slave-", i)
		s, err := slave.New(slave.Config{WorkDir: filepath.Join(w.dir, name), Masters: w.masters.addresses(), Listen: "none", Hostname: name,
			Resources: resource.Must("cpus:2;mem:1024"), Network: m, Leave: true, Logger: r.logger().With("node", name),
			Observer: slave.Observer{Registered: func(offer.SlaveID) { m.registered <- time.Now() }}})
		if err != nil {
			return w, err
		}
		w.slaves[i] = m
		w.running.Go(func() { m.err = s.Run(ctx) })
	}
	if _, err := w.awaitSlaves(ctx, time.Time{}); err != nil {
		return w, err
	}
	if w.client, err = client.New(client.Config{Masters: w.masters.addresses()}); err != nil {
		return w, err
	}
	w.store, w.jobs = &files.Client{Transport: w.client}, jobclient.OnMasters(w.client)
	_, err = w.run(ctx, job.Spec{ID: "first", Command: "true", StoreLogs: true})
	return w, err
}

// awaitSlaves returns when the last slave has registered after a time.
func (w *filesWorld) awaitSlaves(ctx context.Context, after time.Time) (last time.Time, err error) {
	for _, s := range w.slaves {
		var at time.Time
		for !at.After(after) {
			select {
			case at = <-s.registered:
			case <-ctx.Done():
				return last, fmt.Errorf("a slave did not register: %w", context.Cause(ctx))
			}
		}
		if at.After(last) {
			last = at
		}
	}
	return last, nil
}

func (w *filesWorld) close() (err error) {
	w.stopSlaves()
	w.running.Wait()
	for _, s := range w.slaves {
		if s != nil {
			err = errors.Join(err, s.err)
		}
	}
	if w.client != nil {
		w.client.Close()
	}
	if w.masters != nil {
		err = errors.Join(err, w.masters.stop())
	}
	return errors.Join(err, os.RemoveAll(w.dir))
}

// upload stores a file of the world's directory as a tree, in which its name is "in".
func (w *filesWorld) upload(ctx context.Context, name string) (offer.FileRef, error) {
	root, err := os.OpenRoot(w.dir)
	if err != nil {
		return "", err
	}
	defer root.Close()
	var in files.Selection
	if err := in.Add(root, name, "in"); err != nil {
		return "", err
	}
	return w.store.Upload(ctx, &in, nil)
}

// fetch downloads the one file of a tree.
func (w *filesWorld) fetch(ctx context.Context, ref offer.FileRef, to string) error {
	tree, err := w.store.Tree(ctx, ref)
	if err != nil {
		return err
	}
	from, err := w.store.Open(ctx, tree.Entries[0].Ref)
	if err != nil {
		return err
	}
	defer from.Close()
	return writeFileFrom(to, from)
}

// run submits a job unless it exists, and waits for its success.
func (w *filesWorld) run(ctx context.Context, spec job.Spec) (j job.Job, err error) {
	_, err = w.jobs.Submit(ctx, job.Submission{Jobs: []job.Spec{spec}})
	for j.ID = spec.ID; err == nil && !j.State.Ended(); {
		j, err = w.jobs.Next(ctx, j, 10*time.Second)
	}
	if err == nil && j.State != job.Succeeded {
		err = fmt.Errorf("job %s: %s", j.ID, j.Error)
	}
	return j, err
}

// failover lets work freeze the leader. It returns how long after that the slaves had registered with
// the next one, and work had ended. The frozen master is then restarted.
func (w *filesWorld) failover(ctx context.Context, work func(freeze func()) error) (registered, ended time.Duration, err error) {
	if err := w.masters.poll(); err != nil {
		return 0, 0, err
	}
	victim := w.masters.last.child
	var frozen time.Time
	var failed error
	if err := work(func() { frozen, failed = time.Now(), w.masters.freeze(victim) }); err != nil || failed != nil {
		return 0, 0, errors.Join(err, failed)
	}
	ended = time.Since(frozen)
	back, err := w.awaitSlaves(ctx, frozen)
	if _, failed = w.masters.kill(victim); err != nil || failed != nil {
		return 0, 0, errors.Join(err, failed)
	}
	w.masters.bury(victim)
	if err := w.masters.start(victim); err != nil {
		return 0, 0, err
	}
	return back.Sub(frozen), ended, w.masters.joined(ctx, victim)
}

// watchMemory samples the anonymous memory of every process until growth is called, which returns the
// most that one has gained.
func (w *filesWorld) watchMemory() (growth func() uint64) {
	first := map[int]uint64{os.Getpid(): 0}
	for _, p := range w.masters.procs {
		first[p.Pid()] = 0
	}
	for pid := range first {
		u, _ := memoryOf(pid) // after a failure all of its memory counts
		first[pid] = u.anonymous
	}
	stop, result := make(chan struct{}), make(chan uint64)
	go func() {
		var most uint64
		for stopped := false; !stopped; {
			select {
			case <-stop:
				stopped = true
			case <-time.After(100 * time.Millisecond):
			}
			for pid, before := range first {
				if u, err := memoryOf(pid); err == nil && u.anonymous > before {
					most = max(most, u.anonymous-before)
				}
			}
		}
		result <- most
	}()
	return func() uint64 { close(stop); return <-result }
}
