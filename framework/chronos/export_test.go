package chronos

import (
	"bytes"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
)

// Routes returns the handlers by pattern.
var Routes = (*Chronos).routes

// AddUnmarkedJob stores a job as if that was done before shell jobs got their arguments.
func AddUnmarkedJob(c *Chronos, j Job) error {
	def, bad := c.check(j, c.clock())
	if bad != nil {
		return bad
	}
	def.Spec = bytes.TrimSuffix(def.Spec, []byte(argumentsSuffix))
	done := make(chan error, 1)
	c.ask(func(err error) { done <- err }, func(id uint64) chronoscore.Event { return chronoscore.Put{ID: id, Job: *def} })
	return <-done
}

// HostRootsOf returns what a job keeps out of its JSON.
func HostRootsOf(j Job) []string { return j.hostRoots }
