package slave

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"path/filepath"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/slavecore"
	"github.com/meros-project/meros/internal/transport"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

const (
	executorFolder    = ".executors" // in RuntimeDir; a container with an image is shown it, and with it the socket of the slave's next run
	executorSocket    = "sock"
	executorsInImage  = "/run/meros" // where it is shown
	maxExecutors      = 4096         // connections at once
	maxSilent         = 256          // of them that have said nothing yet; more only while none has been silent for longer than
	silentPatience    = 100 * time.Millisecond
	magicPatience     = 10 * time.Millisecond // for the first bytes, when more have not sent theirs than the mux bears
	subscribeDeadline = 10 * time.Second      // for an executor's first message
)

// executorServer is where custom executors connect: a socket that any user of the machine can reach. Who an executor is, its token
// says. Strangers can fill it, but then they make way for newcomers, so that an executor gets in that speaks at once.
type executorServer struct {
	path   string
	folder string // that the path is in; empty if the slave did not make it
	ln     net.Listener
	pipes  chan net.Conn // from the executor API

	mu    sync.Mutex
	next  uint64
	conns map[uint64]*visitor
	// waiting are those that are no executor's, or not yet, by how far they have come, the longest first.
	waiting [subscribed]list.List
}

// A standing is how far a connection has come. Those that come first give way first.
type standing int

const (
	silent     standing = iota
	leaving             // it is being closed
	asking              // it has spoken, and the core has not decided
	subscribed          // it is an executor's
)

// A visitor is a connection to the socket.
type visitor struct {
	n        uint64
	conn     *transport.Conn
	since    time.Time
	standing standing
	at       *list.Element // in waiting; nil once it has subscribed
}

func (x *executorServer) open(s *Slave) error {
	x.conns, x.pipes = map[uint64]*visitor{}, make(chan net.Conn)
	if x.ln = s.cfg.Executors; x.ln != nil {
		x.path = x.ln.Addr().String()
		return nil
	}
	if err := makeDirs(s.cfg.RuntimeDir); err != nil {
		return fmt.Errorf("slave: RuntimeDir: %w", err)
	}
	// In a folder that is open to all, another user must not be able to put a socket in the place of ours.
	st, err := os.Lstat(s.cfg.RuntimeDir)
	if err != nil || !st.IsDir() || st.Mode().Perm()&0o022 != 0 {
		return fmt.Errorf("slave: RuntimeDir %s must be a directory that only its owner can write to", s.cfg.RuntimeDir)
	}
	if owner, ok := ownerOf(st); ok && owner != os.Geteuid() {
		return fmt.Errorf("slave: RuntimeDir %s belongs to user %d (allowed: user %d)", s.cfg.RuntimeDir, owner, os.Geteuid())
	}
	x.folder = filepath.Join(s.cfg.RuntimeDir, executorFolder)
	if err := makeDirs(x.folder); err != nil {
		return fmt.Errorf("slave: RuntimeDir: %w", err)
	}
	x.path = filepath.Join(x.folder, executorSocket)
	_ = os.Remove(x.path)
	if x.ln, err = net.Listen("unix", x.path); err != nil {
		return fmt.Errorf("slave: socket for executors: %w", err)
	}
	if err := os.Chmod(x.path, 0o666); err != nil {
		return fmt.Errorf("slave: socket for executors: %w", errors.Join(err, x.ln.Close()))
	}
	return nil
}

// seenBy is the socket as an executor finds it.
func (x *executorServer) seenBy(e *offer.Executor) string {
	if e.Image != nil && x.folder != "" {
		return path.Join(executorsInImage, executorSocket)
	}
	return x.path
}

// show lets an executor with a root folder of its own find the socket.
func (x *executorServer) show(spec *isolation.Spec, plan *isolation.Plan) {
	if spec.Executor != "" && spec.Image != nil && x.folder != "" {
		plan.Mounts = append(plan.Mounts, isolation.Mount{Field: "executor", Target: executorsInImage, Source: x.folder, ReadOnly: true})
	}
}

func (x *executorServer) close() { _ = x.ln.Close() }

func (x *executorServer) get(n uint64) *transport.Conn {
	x.mu.Lock()
	defer x.mu.Unlock()
	if v := x.conns[n]; v != nil {
		return v.conn
	}
	return nil
}

// add makes room for a connection, if need be at the cost of the one that has waited longest of those that are no executor's. It reports false
// where all are executors'.
func (x *executorServer) add(c *transport.Conn) (uint64, bool) {
	x.mu.Lock()
	var last *visitor
	for i := range x.waiting {
		if e := x.waiting[i].Front(); e != nil {
			last = e.Value.(*visitor)
			break
		}
	}
	full := len(x.conns) >= maxExecutors
	crowded := x.waiting[silent].Len() >= maxSilent && time.Since(last.since) > silentPatience
	if full && last == nil {
		x.mu.Unlock()
		return 0, false
	}
	if full || crowded {
		x.drop(last)
	} else {
		last = nil
	}
	x.next++
	v := &visitor{n: x.next, conn: c, since: time.Now()}
	v.at = x.waiting[silent].PushBack(v)
	x.conns[v.n] = v
	x.mu.Unlock()
	if last != nil {
		_ = last.conn.Close()
	}
	return v.n, true
}

// drop forgets a connection. The lock is held.
func (x *executorServer) drop(v *visitor) {
	if v.standing != subscribed {
		x.waiting[v.standing].Remove(v.at)
	}
	delete(x.conns, v.n)
}

// now says how far a connection has come.
func (x *executorServer) now(n uint64, s standing) {
	x.mu.Lock()
	defer x.mu.Unlock()
	v := x.conns[n]
	if v == nil || v.standing == s {
		return
	}
	x.drop(v)
	if v.standing = s; s != subscribed {
		v.at = x.waiting[s].PushBack(v)
	}
	x.conns[n] = v
}

func (x *executorServer) remove(n uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if v := x.conns[n]; v != nil {
		x.drop(v)
	}
}

// cut ends a connection after what was sent on it.
func (x *executorServer) cut(n uint64, r *offer.Refusal) {
	c := x.get(n)
	x.now(n, leaving)
	switch {
	case c == nil:
	case r != nil:
		c.Refuse(r)
	default:
		c.CloseAfterFlush(farewell)
	}
}

// serveExecutors serves until ctx ends.
func (s *Slave) serveExecutors(ctx context.Context) error {
	mux := transport.NewMux(s.executors.ln, transport.MuxConfig{Patience: magicPatience, Logger: s.cfg.Logger})
	ln := mux.Listener(transport.Node)
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { s.serveExecutor(ctx, nc) })
		}
	})
	wg.Go(func() {
		for {
			select {
			case nc := <-s.executors.pipes:
				wg.Go(func() { s.serveExecutor(ctx, nc) })
			case <-ctx.Done():
				return
			}
		}
	})
	return mux.Run(ctx)
}

func (s *Slave) serveExecutor(ctx context.Context, nc net.Conn) {
	conn := transport.NewConn(nc, transport.ConnConfig{})
	defer conn.Close()
	n, ok := s.executors.add(conn)
	if !ok {
		conn.Refuse(offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("slave: %d executors are connected", maxExecutors)))
		<-conn.Done()
		return
	}
	defer s.executors.remove(n)
	stop := context.AfterFunc(ctx, func() { conn.CloseAfterFlush(farewell) })
	defer stop()
	late := time.AfterFunc(subscribeDeadline, func() {
		conn.Refuse(offer.Refuse(offer.ReasonUnauthenticated, "slave: the executor did not subscribe in time"))
	})
	defer late.Stop()
	told := false
	for {
		envs, err := conn.Receive(nil)
		if err != nil {
			break
		}
		if !told {
			told = true
			late.Stop()
			s.executors.now(n, asking)
		}
		events := make([]slavecore.Event, len(envs))
		for i, env := range envs {
			events[i] = slavecore.FromExecutor{Conn: n, Message: env.Message}
		}
		if s.loop.PostAll(ctx, events) != nil {
			break
		}
	}
	if told {
		_ = s.loop.Post(ctx, slavecore.ExecutorDisconnected{Conn: n})
	}
}
