package slave

import (
	"errors"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/supervisor"
	"github.com/meros-project/meros/offer"
)

// result returns the bytes that an exited function task passed to FuncTask.SetResult. If the task
// owed a result and exited with status 0 without it, ev becomes a failure.
func (s *Slave) result(ev *isolation.Event) []byte {
	container := ev.Container
	s.live.mu.Lock()
	spec := s.live.specs[container]
	s.live.mu.Unlock()
	// An adopted container has neither command nor function in its spec, so it is checked too.
	if spec == nil || spec.Task == "" || spec.Command != nil {
		return nil
	}
	data, err := supervisor.ReadResult(spec.Sandbox, container)
	if errors.Is(err, supervisor.ErrResultMissing) {
		if ev.Known && ev.Exit.Success() && ev.Reason == offer.ReasonNone {
			ev.Reason, ev.Message = offer.ReasonCommandExecutorFailed, "exited with status 0 before the function returned"
		}
	} else if err != nil {
		s.cfg.Logger.Warn("discarding the result of a function task", "framework", spec.Framework, "task", spec.Task, "err", err)
	}
	return data
}
