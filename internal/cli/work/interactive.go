package work

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/master/client"
)

// A taskOutput brings what a task prints.
type taskOutput interface {
	// start begins, when the task runs; later calls do nothing.
	start(task client.Task)
	// finish returns when all output of the ended task is here, or cannot be had.
	finish()
}

// How long an attachment waits before it tries again, and for the last of the output of a task that has ended.
const (
	attachPause    = 200 * time.Millisecond
	attachPatience = 5 * time.Second
)

// An attachment is to a task that reads what is typed here.
type attachment struct {
	talk *talk

	once   sync.Once
	ended  chan struct{} // closed when the task has ended
	broken chan error
	wg     sync.WaitGroup
	cancel context.CancelFunc

	files  *follower // has the output of a task that ended before it was attached to
	missed func()    // begins with it; nil once there was a session
}

func newAttachment(t *talk, files *follower) *attachment {
	return &attachment{talk: t, ended: make(chan struct{}), broken: files.broken, cancel: func() {}, files: files}
}

func (a *attachment) start(task client.Task) {
	a.once.Do(func() {
		if task.SlaveAddress == "" {
			return
		}
		ctx, cancel := context.WithCancel(context.Background())
		a.cancel, a.missed = cancel, func() { a.files.start(task) }
		a.wg.Go(func() { a.stay(ctx, task) })
	})
}

// stay attaches again whenever the slave was gone.
func (a *attachment) stay(ctx context.Context, task client.Task) {
	for {
		s, err := a.files.client.Attach(ctx, task, isolation.AttachSpec{Stdin: a.talk.in != nil})
		if err == nil {
			a.missed = nil
			stop := context.AfterFunc(ctx, func() { _ = s.Close() })
			_, err = a.talk.run(s)
			stop()
		}
		switch {
		case err == nil || ctx.Err() != nil:
			return
		case errors.As(err, new(cmdutil.ExitCode)), errors.As(err, new(*unwritten)):
			a.broken <- err
			return
		}
		select {
		case <-time.After(attachPause):
		case <-a.ended: // and with it whatever there was to attach to
			return
		}
	}
}

func (a *attachment) finish() {
	close(a.ended)
	late := time.AfterFunc(attachPatience, a.cancel)
	defer late.Stop()
	a.wg.Wait()
	a.cancel()
	if a.missed != nil {
		a.missed()
		a.files.finish()
	}
}
