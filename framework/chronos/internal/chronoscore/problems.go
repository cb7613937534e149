package chronoscore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/fair"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/offer"
)

// Problems is an effect that replaces the failing jobs that operators are shown.
type Problems struct{ Problems []offer.Problem }

func (Problems) effect() {}

// failures are the jobs whose last run has failed, or that are stalled or late.
type failures struct {
	byJob    map[string]failure                       // looked up
	byRole   ordered.Map[string, ordered.Set[string]] // the names in byJob
	changed  bool
	reported []offer.Problem
}

type failure struct {
	role   string
	reason string // empty if it failed under an earlier leader
	delays delays
}

// delays are the results of Core.stall and Core.lateness for a job.
type delays [2]offer.Problem

// noteFailing follows a change of a job. One that its owner has disabled is no problem.
func (c *Core) noteFailing(j *job) {
	f := &c.failures
	current := delays{c.stall(j), c.lateness(j)}
	healthy := j.state.ErrorsSince == 0 && current == delays{}
	if healthy || j.removed || j.def.Disabled {
		if c.jobs[j.def.Name] == j || c.jobs[j.def.Name] == nil { // a new job may have taken the name
			f.remove(j.def.Name)
		}
	} else if old, known := f.byJob[j.def.Name]; !known || old.role != j.def.Role || old.delays != current {
		f.set(j.def, old.reason, current)
	}
}

func (f *failures) set(j *Job, reason string, d delays) {
	f.remove(j.Name)
	names, ok := f.byRole.Get(j.Role)
	if !ok {
		names = ordered.NewSet[string]()
		f.byRole.Set(j.Role, names)
	}
	names.Insert(j.Name)
	if f.byJob == nil {
		f.byJob = map[string]failure{}
	}
	f.byJob[j.Name], f.changed = failure{j.Role, reason[:min(len(reason), offer.MaxProblemText)], d}, true
}

func (f *failures) remove(job string) {
	old, known := f.byJob[job]
	if !known {
		return
	}
	delete(f.byJob, job)
	names, _ := f.byRole.Get(old.role)
	names.Delete(job)
	if names.Len() == 0 {
		f.byRole.Delete(old.role)
	}
	f.changed = true
}

// reportFailures lets the roles take turns, so that one tenant's failures cannot hide another's.
func (c *Core) reportFailures() {
	f := &c.failures
	if !f.changed {
		return
	}
	f.changed = false
	var groups [][]*job
	f.byRole.Scan(func(_ string, names ordered.Set[string]) bool {
		var jobs []*job
		names.Scan(func(name string) bool {
			if j := c.jobs[name]; j != nil {
				jobs = append(jobs, j)
			}
			return len(jobs) < offer.MaxProblems
		})
		groups = append(groups, jobs)
		return len(groups) < offer.MaxProblems
	})
	list := c.holdProblems()
	for _, j := range fair.Pick(groups, offer.MaxProblems) {
		for _, p := range f.byJob[j.def.Name].delays {
			if p.Code != "" {
				list = append(list, p)
			}
		}
		if j.state.ErrorsSince == 0 {
			continue
		}
		text := "has failed"
		if n := j.state.ErrorsSince; n > 1 {
			text = fmt.Sprintf("has failed %d times in a row", n)
		}
		if reason := f.byJob[j.def.Name].reason; reason == "" {
			text += "; its history has the last error"
		} else {
			text += "; last error: " + reason
		}
		list = append(list, offer.Problem{Code: "job-failed", Severity: offer.SeverityWarning,
			Advice: "Read its output with meros logs " + shellword.Quote("job:"+j.def.Name) + ", then run it again or disable it.",
			Kind:   "job", Subject: j.def.Name, Message: text})
	}
	list = list[:min(len(list), offer.MaxProblems)]
	if !slices.Equal(list, f.reported) {
		f.reported = list
		c.effect(Problems{list})
	}
}
