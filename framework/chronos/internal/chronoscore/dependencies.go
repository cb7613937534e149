package chronoscore

import (
	"slices"
)

// releaseChildren marks a job as done for its dependents. They share a commit with it, or after a
// crash a child would run twice or never.
func (c *Core) releaseChildren(j *job) {
	for _, k := range j.children {
		if k.enabled() && !slices.Contains(k.state.Done, j.def.Name) {
			k.state.Done = append(slices.Clone(k.state.Done), j.def.Name)
			c.markDirty(k)
			k.pending().sameCommit = append(k.pending().sameCommit, j)
			j.pending().sameCommit = append(j.pending().sameCommit, k)
		}
	}
}

// startIfParentsDone creates a run once all parents are done, unless one is about to start.
func (c *Core) startIfParentsDone(j *job) {
	if len(j.def.Parents) == 0 || len(j.state.Done) < len(j.def.Parents) || !j.enabled() || j.frozen {
		return
	}
	for _, r := range j.runs {
		mayNeverReport := r.unreachable && j.def.Concurrent
		if r.Cause == ByParents && !r.attempted() && r.Stage < Running && !mayNeverReport {
			return
		}
	}
	c.addUnscheduledRun(j, ByParents, "")
}

// linkToParents adds a job to its parents' children, or removes it.
func (c *Core) linkToParents(j *job, in bool) {
	for _, name := range j.def.Parents {
		p := c.jobs[name]
		if p == nil {
			continue
		}
		if in {
			p.children = append(p.children, j)
		} else {
			p.children = slices.DeleteFunc(p.children, func(x *job) bool { return x == j })
		}
	}
}

// dependsOn looks for a job among another one's ancestors.
func (c *Core) dependsOn(j, ancestor *job, seen map[*job]bool) bool {
	if j == ancestor {
		return true
	}
	if seen[j] {
		return false
	}
	seen[j] = true
	for _, p := range j.def.Parents {
		if parent := c.jobs[p]; parent != nil && c.dependsOn(parent, ancestor, seen) {
			return true
		}
	}
	return false
}
