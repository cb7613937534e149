package chronoscore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

func TestProblems_RolesTakeTurns(t *testing.T) {
	c := New(Config{})
	c.Step(epoch, Loaded{Framework: "f1"}, nil)
	fail := func(name, role string) *job {
		j := &job{def: &Job{Name: name, Role: role}, state: State{ErrorsSince: 1}}
		c.jobs[name] = j
		c.noteFailing(j)
		return j
	}
	for n := range 2 * offer.MaxProblems {
		fail(fmt.Sprint("a-", n), "a")
	}
	b := fail("b-1", "b")
	c.reportFailures()
	require.Len(t, c.failures.reported, offer.MaxProblems)
	require.Equal(t, "b-1", c.failures.reported[1].Subject)

	b.state.ErrorsSince = 0
	c.noteFailing(b)
	c.reportFailures()
	require.Len(t, c.failures.reported, offer.MaxProblems)
	require.NotContains(t, fmt.Sprint(c.failures.reported), "b-1")
}

func TestProblems_AdviceForAnOverrun(t *testing.T) {
	c := New(Config{})
	c.Step(epoch, Loaded{Framework: "f1"}, nil)
	r := &run{job: &job{def: &Job{Name: "a"}}, Run: Run{Stage: Running, Lease: 10 * time.Minute, Placed: core.Placed{Slave: "s-1"}}}
	c.runs[r.task()] = r
	adviceAfter := func(state offer.State) string {
		c.handleOutcomes([]core.Outcome{{Kind: core.Changed, Task: offer.TaskID(r.task()), Status: offer.Status{State: state}}})
		return r.overrunAdvice()
	}

	require.Regexp(t, "lease of 10m0s.*meros gone s-1$", adviceAfter(offer.Unreachable))
	require.Regexp(t, "meros kill job:a$", adviceAfter(offer.Running))
}
