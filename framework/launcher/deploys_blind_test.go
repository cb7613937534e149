package launcher_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/workflows"
	"github.com/meros-project/meros/offer"
)

// The rules of task.Workflow.
const (
	passesHistory = "a call has stored something, or ended, while history was unreached"
	undoneInVain  = "a call has failed or was undone, although its code had not decided that"
	awaitsTimer   = "a call that could run waits for a timer"
	staysOpen     = "a call that only the original has written has not ended after the rollback"
)

// A team deploys a blind mutation of a workflow, and rolls it back.
func TestDeploys_BlindMutations(t *testing.T) {
	end := *deploysSeed + deployCount(t)
	for seed := *deploysSeed; seed < end; seed++ {
		m := drawMutation(seed)
		if broken := m.play(t, task.Workflow); broken != nil {
			t.Errorf("%s: %s\noriginal: %+v\nmutant:   %+v\nrun it again with -deploys.seed %d -deploys.seeds 1",
				broken.rule, broken.detail, m.original, m.mutant, seed)
		}
	}
}

// task.Func lacks the protections, so the same test must find what they prevent.
func TestDeploys_BlindMutationsBreakFunc(t *testing.T) {
	testenv.Integration(t) // slow
	for _, c := range []struct{ mutation, rule string }{
		{"When", passesHistory},
		{"ID", passesHistory},
		{"Body", undoneInVain},
		{workflows.SettingMutation, undoneInVain},
	} {
		found := false
		for seed := uint64(1); seed <= 1000 && !found; seed++ {
			if m := drawMutation(seed); m.mutant.Mutation == c.mutation {
				broken := m.play(t, task.Func)
				found = broken != nil && broken.rule == c.rule
			}
		}
		require.True(t, found, "no mutation of %s shows that %s", c.mutation, c.rule)
	}
}

type scriptBody = func(context.Context, time.Time) (workflows.StepResult, error)

// A definer is task.Func or task.Workflow.
type definer func(string, scriptBody) *task.Function[time.Time, workflows.StepResult]

// A mutation is one story of the test.
type mutation struct {
	*deployment
	seed             uint64
	random           *rand.Rand
	original, mutant workflows.Script

	reached  map[string]bool // by the attempt that is running
	byMutant map[string]bool // the calls to which the mutant has added a step, a wait or a clean-up
}

func drawMutation(seed uint64) *mutation {
	m := &mutation{seed: seed, random: rand.New(rand.NewPCG(seed, 1)), byMutant: map[string]bool{}}
	m.original = workflows.DrawScript(m.random)
	m.mutant = m.original.Mutated(m.random)
	return m
}

func (m *mutation) play(t *testing.T, define definer) *breach {
	m.deployment = newSite(t, story{seed: m.seed})
	digest := "bbbbbbbbbbbb"
	if m.mutant.Mutation == workflows.SettingMutation {
		digest = "aaaaaaaaaaaa"
	}
	m.oldBuild = m.compile(m.original, "aaaaaaaaaaaa", define)
	m.newBuild = m.compile(m.mutant, digest, define)
	m.start()

	verbs := []string{"", "signal", "takeover", "failover"}
	for _, stage := range []string{"", "", "canary", "deploy", "rollback"} {
		if stage != "" {
			m.make(move{verb: stage})
		}
		m.submitCall(define)
		for range 2 {
			m.act(verbs[m.random.IntN(len(verbs))])
			m.watch(time.Duration(1+m.random.IntN(8)) * time.Second)
		}
	}
	m.act("signal")
	for end := m.Now().Add(3 * time.Minute); m.Now().Before(end) && len(m.openOriginals()) > 0; {
		m.watch(10 * time.Second)
	}
	for _, j := range m.openOriginals() {
		m.report(staysOpen, j)
	}
	return m.broken
}

func (m *mutation) openOriginals() []job.Job {
	return slices.DeleteFunc(m.openJobs(), func(j job.Job) bool { return j.Parent != "" || m.byMutant[j.ID] })
}

func (m *mutation) act(verb string) {
	switch verb {
	case "":
	case "signal":
		for _, call := range m.calls {
			for _, line := range m.original.Lines {
				m.request(queue.Admin{Op: queue.Send, ID: call, Signal: &job.Signal{Name: line.ID, Payload: []byte("true")}})
			}
		}
	default:
		m.make(move{verb: verb})
	}
}

func (m *mutation) submitCall(define definer) {
	id := fmt.Sprint("call", len(m.calls))
	call, err := define("order", new(workflows.Runner).Run).Task(id, m.Now().Add(30*time.Second))
	require.NoError(m.t, err)
	require.NoError(m.t, m.submit(0, call))
	m.calls = append(m.calls, id)
}

func (m *mutation) compile(s workflows.Script, digest string, define definer) *sim.Build {
	r := &workflows.Runner{Script: s, Now: m.Now, Reach: func(kind, id string) { m.reached[kind+" "+id] = true }}
	workflow := runnerOf(m.t, define("order", r.Run))
	observed := func(ctx context.Context, id offer.TaskID, given, input []byte) offer.Status {
		m.reached = map[string]bool{}
		st := workflow(ctx, id, given, input)
		m.checkAttempt(string(id), envelope.ParseReport(st.Data), s.Mutation != "")
		return st
	}
	return m.build(digest, map[string]inlinecall.Runner{"order": observed, warmcall.Worker: nil,
		"do-0": runnerOf(m.t, r.Step(0)), "do-1": runnerOf(m.t, r.Step(1))})
}

// checkAttempt compares what the script has reached with what the attempt was given. The report of a
// success is nil.
func (m *mutation) checkAttempt(id string, r *envelope.Report, isMutant bool) {
	var history []string
	for _, o := range m.attempt.Children {
		history = append(history, "step "+o.Key)
	}
	for _, a := range m.attempt.Answers {
		history = append(history, "wait "+a.ID)
	}
	for _, id := range m.attempt.Cleanups {
		history = append(history, "clean-up "+id)
	}

	ends, stores := r == nil || r.Kind == envelope.Error, false
	if r != nil {
		children, err := r.Children()
		require.NoError(m.t, err)
		isNew := func(c envelope.Child) bool { return !slices.Contains(history, "step "+c.Key) }
		stores = r.Wait != nil || r.Cleanup != nil || slices.ContainsFunc(children, isNew)
	}
	if call, _, _ := strings.Cut(id, "."); stores && isMutant {
		m.byMutant[call] = true
	}

	unreached := slices.DeleteFunc(history, func(entry string) bool { return m.reached[entry] })
	if (ends || stores) && len(unreached) > 0 {
		m.report(passesHistory, job.Job{ID: id, State: job.Running, Why: fmt.Sprint(unreached)})
	}
}

// watch lets time pass, and looks at the calls often enough to see a delay.
func (m *mutation) watch(d time.Duration) {
	for end := m.Now().Add(d); m.Now().Before(end); {
		m.Run(2 * time.Second)
		m.checkQueues()
		for _, j := range m.list(job.Filter{TopLevel: true}) {
			decided := slices.ContainsFunc([]error{workflows.ErrDeclined, workflows.ErrGivenUp, task.ErrNoSignal},
				func(err error) bool { return strings.Contains(j.Error, err.Error()) })
			afterSuspension := j.Error == "" // and not after the loss of a slave
			switch {
			case j.State.Ended() && j.State != job.Succeeded && !decided:
				m.report(undoneInVain, j)
			case j.Reason == job.ReasonBackoff && afterSuspension:
				m.report(awaitsTimer, j)
			}
		}
	}
}
