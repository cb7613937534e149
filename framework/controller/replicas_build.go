package controller

import "slices"

// The copies of a function follow the program of their slaves. A deploy restarts one slave at a time, so
// a current copy may still run an old build: the build of a copy whose slave has moved on. Such a copy
// serves, but says nothing about the new code.

// deploying reports whether the slave of any copy has another build than that copy.
func (s *replicaSet) deploying() bool { return len(s.oldBuilds) > 0 }

// onOldBuild reports whether a deploy is in flight, and the copy is not known to run a new build.
func (s *replicaSet) onOldBuild(c *replica) bool {
	return s.deploying() && (c.Build == "" || s.oldBuilds[c.Build])
}

// candidates counts the current copies that may yet pass the trial.
func (s *replicaSet) candidates() int {
	return countOf(s.current, func(c *replica) bool { return c.At.Slave == "" || !s.onOldBuild(c) })
}

// servingOldBuilds counts the current copies on old builds that can take an outdated copy's place during
// the trial. Without them, a deploy that has reached only some slaves would stall the set.
func (s *replicaSet) servingOldBuilds() int {
	newRevision := slices.ContainsFunc(s.outdated, func(c *replica) bool { return c.Revision != s.Revision })
	return countOf(s.current, func(c *replica) bool {
		trusted := !newRevision || c.Up >= s.Trial
		return s.onOldBuild(c) && c.up() && trusted
	})
}
