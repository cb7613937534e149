package slave

import "github.com/meros-project/meros/isolation/supervisor"

// result returns the bytes that an exited function task passed to FuncTask.SetResult.
func (s *Slave) result(container string) []byte {
	s.live.mu.Lock()
	spec := s.live.specs[container]
	s.live.mu.Unlock()
	// An adopted container has neither command nor function in its spec, so it is checked too.
	if spec == nil || spec.Task == "" || spec.Command != nil {
		return nil
	}
	data, err := supervisor.ReadResult(spec.Sandbox, container)
	if err != nil {
		s.cfg.Logger.Warn("discarding the result of a function task", "framework", spec.Framework, "task", spec.Task, "err", err)
	}
	return data
}
