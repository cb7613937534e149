package core

import (
	"fmt"
	"slices"

	"github.com/tidwall/btree"

	"github.com/meros-project/meros/offer"
)

// Problems is an effect that replaces the failing jobs that operators are shown.
type Problems struct{ Problems []offer.Problem }

func (Problems) effect() {}

// failures are the jobs whose last run has failed.
type failures struct {
	reasons  btree.Map[string, string] // by job; empty if it failed under an earlier leader
	changed  bool
	reported []offer.Problem
}

// noteFailing follows a change of a job. One that its owner has disabled is no problem.
func (c *Core) noteFailing(j *job) {
	f := &c.failures
	if j.state.ErrorsSince == 0 || j.removed || j.def.Disabled {
		if c.jobs[j.def.Name] == j || c.jobs[j.def.Name] == nil { // a new job may have taken the name
			_, was := f.reasons.Delete(j.def.Name)
			f.changed = f.changed || was
		}
	} else if _, known := f.reasons.Get(j.def.Name); !known {
		f.set(j.def.Name, "")
	}
}

func (f *failures) set(job, reason string) {
	f.reasons.Set(job, reason[:min(len(reason), offer.MaxProblemText)])
	f.changed = true
}

func (c *Core) reportFailures() {
	f := &c.failures
	if !f.changed {
		return
	}
	f.changed = false
	var list []offer.Problem
	f.reasons.Scan(func(name, reason string) bool {
		j := c.jobs[name]
		if j == nil {
			return true
		}
		text := "has failed"
		if n := j.state.ErrorsSince; n > 1 {
			text = fmt.Sprintf("has failed %d times in a row", n)
		}
		if reason == "" {
			text += "; its history has the last error"
		} else {
			text += "; last error: " + reason
		}
		list = append(list, offer.Problem{Kind: "job", Subject: name, Message: text})
		return len(list) < offer.MaxProblems
	})
	if !slices.Equal(list, f.reported) {
		f.reported = list
		c.effect(Problems{list})
	}
}
