package task

import (
	"context"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/internal/timelimit"
	"github.com/meros-project/meros/offer"
)

const (
	// launchExpiry is well below the time after which a silent slave's calls are replaced.
	launchExpiry = 5 * time.Second
	// reportRunningAfter is when a call is reported as running. A shorter call reports only its end,
	// which saves a journal write and an acknowledgement.
	reportRunningAfter = 100 * time.Millisecond
	// maxMessage bounds the copy of an error text that operators see in the task's status.
	maxMessage = 1 << 10
)

// A worker is the executor that runs each call on a goroutine.
type worker struct {
	functions map[string]*definition
	running   sync.WaitGroup

	mu    sync.Mutex // also keeps a call's TASK_RUNNING ahead of its end
	calls map[offer.TaskID]context.CancelFunc
}

func runWorker(ctx context.Context, functions map[string]*definition) error {
	cfg, err := executor.FromEnvironment()
	if err != nil {
		return err
	}
	cfg.LaunchExpiry = launchExpiry
	return executor.Run(ctx, cfg, &worker{functions: functions, calls: map[offer.TaskID]context.CancelFunc{}})
}

// Launch implements executor.Executor.
func (w *worker) Launch(ctx context.Context, s *executor.Session, t offer.Task) error {
	id := t.ID
	name, input := warmcall.Split(t.Data)
	d := w.functions[string(name)]
	if d == nil {
		st := failedStatus(id, unknownFunction())
		st.Reason = offer.ReasonFunctionUnknown
		return s.Update(st)
	}
	var deadline time.Time
	if t.MaxCompletion > 0 {
		deadline = time.Now().Add(t.MaxCompletion)
	}
	ctx, cancel := timelimit.Context(ctx, deadline)
	w.mu.Lock()
	w.calls[id] = cancel
	w.mu.Unlock()
	w.running.Add(1)

	// Update fails only for a status that is invalid or too large, and these are neither.
	ended := false
	slow := time.AfterFunc(reportRunningAfter, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !ended && ctx.Err() == nil {
			_ = s.Update(offer.Status{TaskID: id, State: offer.Running})
		}
	})
	d.start(ctx, id, input, func(result []byte, f *failure) {
		defer w.running.Done()
		st := offer.Status{TaskID: id, State: offer.Finished, Data: result}
		if ctx.Err() == context.DeadlineExceeded { // as in a process of its own, a late result does not count
			st = failedStatus(id, timedOut())
			st.Reason = offer.ReasonMaxCompletionTimeReached
		} else if f != nil && ctx.Err() != nil {
			st.State = offer.Killed
		} else if f != nil {
			st = failedStatus(id, f)
		}
		slow.Stop()
		cancel()
		w.mu.Lock()
		ended = true
		delete(w.calls, id)
		w.mu.Unlock()
		_ = s.Update(st)
	})
	return nil
}

func failedStatus(id offer.TaskID, f *failure) offer.Status {
	return offer.Status{TaskID: id, State: offer.Failed, Message: truncate(f.Text, maxMessage), Data: f.encode()}
}

// Kill implements executor.Executor. If the function does not return within the grace period, the
// slave ends the whole worker.
func (w *worker) Kill(_ context.Context, s *executor.Session, id offer.TaskID, _ offer.KillPolicy) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if cancel := w.calls[id]; cancel != nil {
		cancel()
		if s.Framework().Capabilities.Has(offer.KillingState) { // or the launcher takes the slave for silent
			return s.Update(offer.Status{TaskID: id, State: offer.Killing})
		}
	}
	return nil
}

// Shutdown implements executor.Shutdowner. The slave bounds the wait by killing the process.
func (w *worker) Shutdown(context.Context, *executor.Session) error {
	w.mu.Lock()
	for _, cancel := range w.calls {
		cancel()
	}
	w.mu.Unlock()
	w.running.Wait()
	return nil
}
