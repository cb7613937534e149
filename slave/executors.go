package slave

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/taskcred"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/servicedial"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

const (
	// executorDir is in RuntimeDir. Containers with an image mount the directory, not the socket,
	// so that they also see the socket of the slave's next run.
	executorDir       = ".executors"
	executorSocket    = "sock"
	executorsInImage  = "/run/meros" // the mount point of executorDir
	maxExecutors      = 4096         // connections at once
	maxSilent         = 256          // connections that have sent nothing; exceeded only during silentTimeout
	silentTimeout     = 100 * time.Millisecond
	magicTimeout      = 10 * time.Millisecond // for the first bytes, when the mux has too many silent connections
	subscribeDeadline = 10 * time.Second      // for an executor's first message
)

// executorServer accepts custom executors on a socket that any local user can reach. An executor
// authenticates with its token. Unauthenticated connections are evicted when the server is full, so
// they cannot lock out an executor that subscribes promptly.
type executorServer struct {
	path  string
	dir   string // the directory of path; empty with Config.Executors
	ln    net.Listener
	pipes chan net.Conn // from the executor API

	mu    sync.Mutex
	next  uint64
	conns map[uint64]*executorConn
	// waiting lists the connections that are not subscribed, by state, oldest first.
	waiting [subscribed]list.List
}

// A connState is the progress of a connection. Connections in lower states are evicted first.
type connState int

const (
	silent      connState = iota
	closing               // being closed
	subscribing           // it has sent a message, and the core has not decided
	subscribed            // it belongs to an executor
)

// An executorConn is a connection to the socket.
type executorConn struct {
	n     uint64
	conn  *transport.Conn
	since time.Time
	state connState
	at    *list.Element // in waiting; nil once it has subscribed
}

func (x *executorServer) open(s *Slave) error {
	x.conns, x.pipes = map[uint64]*executorConn{}, make(chan net.Conn)
	x.ln = s.cfg.Executors
	if x.ln != nil {
		x.path = x.ln.Addr().String()
		return nil
	}
	if err := workdir.MakeDirs(s.cfg.RuntimeDir); err != nil {
		return fmt.Errorf("slave: RuntimeDir: %w", err)
	}
	s.cfg.tightenRuntimeDir()
	// No other user must be able to replace the socket.
	st, err := os.Lstat(s.cfg.RuntimeDir)
	if err != nil || !st.IsDir() || st.Mode().Perm()&0o022 != 0 {
		return fmt.Errorf("slave: RuntimeDir %s must be a directory that only its owner can write to", s.cfg.RuntimeDir)
	}
	if owner, ok := workdir.OwnerOf(st); ok && owner != os.Geteuid() {
		return fmt.Errorf("slave: RuntimeDir %s belongs to user %d (allowed: user %d)", s.cfg.RuntimeDir, owner, os.Geteuid())
	}
	x.dir = filepath.Join(s.cfg.RuntimeDir, executorDir)
	if err := workdir.MakeDirs(x.dir); err != nil {
		return fmt.Errorf("slave: RuntimeDir: %w", err)
	}
	x.path = filepath.Join(x.dir, executorSocket)
	_ = os.Remove(x.path)
	if x.ln, err = net.Listen("unix", x.path); err != nil {
		return fmt.Errorf("slave: socket for executors: %w", err)
	}
	if err := os.Chmod(x.path, 0o666); err != nil {
		return fmt.Errorf("slave: socket for executors: %w", errors.Join(err, x.ln.Close()))
	}
	return nil
}

// socketPathFor returns the socket's path as an executor sees it.
func (x *executorServer) socketPathFor(e *offer.Executor) string {
	if e.Image != nil && x.dir != "" {
		return path.Join(executorsInImage, executorSocket)
	}
	return x.path
}

// mountSocket mounts the socket's directory for an executor with an image.
func (x *executorServer) mountSocket(spec *isolation.Spec, plan *isolation.Plan) {
	callsSlave := spec.Executor != "" || spec.Function != "" || spec.Principal != ""
	if callsSlave && spec.Image != nil && x.dir != "" {
		plan.Mounts = append(plan.Mounts, isolation.Mount{Field: "executor", Target: executorsInImage, Source: x.dir, ReadOnly: true})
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

// add registers a connection and returns its number. If necessary it evicts the oldest unsubscribed
// connection of the lowest state. It reports false if the server is full of subscribed executors.
func (x *executorServer) add(c *transport.Conn) (uint64, bool) {
	x.mu.Lock()
	var last *executorConn
	for i := range x.waiting {
		if e := x.waiting[i].Front(); e != nil {
			last = e.Value.(*executorConn)
			break
		}
	}
	full := len(x.conns) >= maxExecutors
	crowded := x.waiting[silent].Len() >= maxSilent && time.Since(last.since) > silentTimeout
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
	v := &executorConn{n: x.next, conn: c, since: time.Now()}
	v.at = x.waiting[silent].PushBack(v)
	x.conns[v.n] = v
	x.mu.Unlock()
	if last != nil {
		_ = last.conn.Close()
	}
	return v.n, true
}

// drop forgets a connection. The lock is held.
func (x *executorServer) drop(v *executorConn) {
	if v.state != subscribed {
		x.waiting[v.state].Remove(v.at)
	}
	delete(x.conns, v.n)
}

// setState moves a connection to another state.
func (x *executorServer) setState(n uint64, s connState) {
	x.mu.Lock()
	defer x.mu.Unlock()
	v := x.conns[n]
	if v == nil || v.state == s {
		return
	}
	x.drop(v)
	v.state = s
	if s != subscribed {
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

// closeConn closes a connection after flushing it, with the refusal r if that is not nil.
func (x *executorServer) closeConn(n uint64, r *offer.Refusal) {
	c := x.get(n)
	x.setState(n, closing)
	switch {
	case c == nil:
	case r != nil:
		c.Refuse(r)
	default:
		c.CloseAfterFlush(closeTimeout)
	}
}

// serveExecutors serves until ctx ends.
func (s *Slave) serveExecutors(ctx context.Context) error {
	mux := transport.NewMux(s.executors.ln, transport.MuxConfig{Patience: magicTimeout, Logger: s.cfg.Logger})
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
	web := mux.Listener(transport.HTTP)
	others := map[string]http.Handler{
		"POST " + taskcred.SlavePath: taskCredentials{s},
		servicedial.Route:            servicedial.Handler(s.network.Lookup),
	}
	wg.Go(func() { s.fileStore.Serve(ctx, web, others) })
	return mux.Run(ctx)
}

// maxExecutorLaunchBytes bounds the launches in the queue to an executor. One that has just started
// gets all its tasks at once, so the queue holds one more copy of what the slave has in memory.
const maxExecutorLaunchBytes = 1536 << 20

func (s *Slave) serveExecutor(ctx context.Context, nc net.Conn) {
	conn := transport.NewConn(nc, transport.ConnConfig{MaxLaunchBytes: maxExecutorLaunchBytes, Shed: transport.ShedBestEffort})
	defer conn.Close()
	n, ok := s.executors.add(conn)
	if !ok {
		conn.Refuse(offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("slave: %d executors are connected", maxExecutors)))
		<-conn.Done()
		return
	}
	defer s.executors.remove(n)
	stop := context.AfterFunc(ctx, func() { conn.CloseAfterFlush(closeTimeout) })
	defer stop()
	late := time.AfterFunc(subscribeDeadline, func() {
		conn.Refuse(offer.Refuse(offer.ReasonUnauthenticated, "slave: the executor did not subscribe in time"))
	})
	defer late.Stop()
	received := false
	for {
		envs, err := conn.Receive(nil)
		if err != nil {
			break
		}
		if !received {
			received = true
			late.Stop()
			s.executors.setState(n, subscribing)
		}
		events := make([]slavecore.Event, len(envs))
		for i, env := range envs {
			events[i] = slavecore.FromExecutor{Conn: n, Message: env.Message}
		}
		if s.loop.PostAll(ctx, events) != nil {
			break
		}
	}
	if received {
		_ = s.loop.Post(ctx, slavecore.ExecutorDisconnected{Conn: n})
	}
}
