package executor

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// The pause between two attempts to reach the slave.
const (
	minPause = 20 * time.Millisecond
	maxPause = 200 * time.Millisecond // a slave that has started again waits for its executors for 2 s
)

// orders bounds what waits for the Executor; when it is full, the slave waits.
const orders = 1024

// unix is the network of the slave's socket.
type unix struct{}

func (unix) Listen(ctx context.Context, path string) (net.Listener, error) {
	return (&net.ListenConfig{}).Listen(ctx, "unix", path)
}

func (unix) Dial(ctx context.Context, path string) (net.Conn, error) {
	if dial.Substitute != nil {
		return dial.Substitute(ctx, path)
	}
	return (&net.Dialer{}).DialContext(ctx, "unix", path)
}

// Run connects to the slave and serves ex until ctx ends, the slave asks for a shutdown (nil both times), ex fails, or the slave is lost.
// A panic of ex is an error too, and so is runtime.Goexit. All goroutines of its own have ended when it returns.
func Run(ctx context.Context, cfg Config, ex Executor) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg = cfg.withDefaults()
	// Waiting does not open a directory above the socket.
	if _, err := os.Stat(cfg.Socket); errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("executor: reach the slave's socket: %w", err)
	}

	s := &Session{cfg: cfg, tasks: map[offer.TaskID]*task{}, updated: make(chan struct{}, 1), due: make(chan func(context.Context) error)}
	s.trusted = executorhost.IsTrusted(ex)
	outer := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	s.ended = ctx.Done()
	// The connection outlives the executor's own context for as long as it takes to deliver its last words.
	link, unlink := context.WithCancel(context.WithoutCancel(ctx))
	queue := make(chan message.Message, orders)
	var wg sync.WaitGroup
	var lost error
	wg.Go(func() { s.sendUpdates(link) })
	wg.Go(func() {
		lost = s.stay(link, queue)
		cancel(lost)
	})
	err := goexit.Call(func() error { return s.serve(ctx, ex, queue) })
	if err == nil && outer.Err() == nil {
		err = context.Cause(ctx)
	}
	cancel(nil)
	if errors.Is(err, errShutdown) {
		err = nil
		s.deliver(link)
	}
	unlink()
	wg.Wait()
	return err
}

// serve hands orders to ex, one at a time.
func (s *Session) serve(ctx context.Context, ex Executor, queue <-chan message.Message) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case f := <-s.due:
			if err := f(ctx); err != nil {
				return err
			}
		case m := <-queue:
			if err := s.handle(ctx, ex, m); err != nil {
				return err
			}
		}
	}
}

// deliver waits until the slave has everything, or the grace is over.
func (s *Session) deliver(ctx context.Context) {
	t := time.NewTimer(s.cfg.ShutdownGrace)
	defer t.Stop()
	for {
		n, changed := s.waiting()
		if n == 0 {
			return
		}
		select {
		case <-changed:
		case <-t.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// stay keeps a connection to the slave. It returns when ctx ends, or why there will be none any more.
func (s *Session) stay(ctx context.Context, queue chan<- message.Message) error {
	last := time.Now()
	backoff := retry.Backoff{First: minPause, Max: maxPause}
	for {
		welcomed, err := s.attend(ctx, queue)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, &offer.Refusal{Reason: offer.ReasonUnauthenticated}), errors.Is(err, &offer.Refusal{Reason: offer.ReasonFrameworkConflict}):
			return fmt.Errorf("executor: the slave has refused: %w", err)
		case welcomed && s.cfg.NoCheckpoint:
			return fmt.Errorf("%w, and the executor does not wait for it without checkpointing: %w", ErrSlaveLost, err)
		case welcomed:
			last = time.Now()
			backoff.Reset()
		case time.Since(last) > s.cfg.RecoveryTimeout:
			return fmt.Errorf("%w within %v: %w", ErrSlaveLost, s.cfg.RecoveryTimeout, err)
		}
		s.cfg.Logger.Debug("not connected to the slave", "err", err)
		if pause := backoff.Next(); !retry.Sleep(ctx, pause/2+rand.N(pause)) {
			return nil
		}
	}
}

// attend serves one connection. welcomed says that the slave has let the executor in.
func (s *Session) attend(ctx context.Context, queue chan<- message.Message) (welcomed bool, err error) {
	nc, err := transport.Dialer{Network: unix{}}.Dial(ctx, s.cfg.Socket, transport.Node)
	if err != nil {
		return false, err
	}
	conn := transport.NewConn(nc, transport.ConnConfig{})
	stop := context.AfterFunc(ctx, func() {
		s.flush()
		conn.CloseAfterFlush(time.Second)
	})
	defer stop()
	defer func() {
		s.disconnected()
		if ctx.Err() != nil {
			<-conn.Done() // what was sent goes out
		}
		_ = conn.Close()
	}()
	if err := s.subscribe(conn); err != nil {
		return false, err
	}
	for {
		envs, err := conn.Receive(nil)
		if err != nil {
			return welcomed, err
		}
		for _, e := range envs {
			switch m := e.Message.(type) {
			case *message.ExecutorSubscribed:
				welcomed = true
				if isFirst := s.welcomed(m); isFirst {
					continue
				}
			case *message.ExecutorAck:
				s.acknowledged(m)
				continue
			}
			select {
			case queue <- e.Message:
			case <-ctx.Done():
				return welcomed, ctx.Err()
			}
		}
		s.flush() // acknowledgements make room
	}
}
