package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// endAttempt plays a report that no line of a scenario can express, and returns the output.
func (p *player) endAttempt(attempt offer.TaskID, r *envelope.Report) string {
	p.out.Reset()
	p.report(attempt, offer.Failed, r.Encode())
	p.settle()
	p.check()
	return p.out.String()
}

// startGroup has an attempt report the group g, of three members.
func (p *player) startGroup(attempt offer.TaskID, options string, workflow bool) string {
	t := function("g", envelope.MapGroup, "[]")
	t.Headers = map[string]string{envelope.MapSizeHeader: "3", envelope.MapOptionsHeader: options}
	r := envelope.ParseReport(suspension(p.t, t))
	children, err := r.Children()
	require.NoError(p.t, err)
	children[0].Workflow = workflow
	require.NoError(p.t, r.SetChildren(children))
	r.Workflow, r.Program = workflow, "old"
	return p.endAttempt(attempt, r)
}

func TestMapGroup_CountsItsMembers(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a cpus=3")
	p.startGroup("a", "", true)
	require.Equal(t, "cpus:3", p.running["a:g"].Resources.String())
	require.Equal(t, map[job.State]int{job.Waiting: 3}, p.job("a").Children)

	p.run("suspend a:g children=0,1\ntakeover\nwatch a")
	require.Contains(t, p.run("finish a:g:0"), "children: map[running:1 succeeded:1 waiting:1]")
	p.run("cancel a")
	require.Equal(t, map[job.State]int{job.Succeeded: 1, job.Cancelled: 2}, p.job("a").Children)
}

func TestMapGroup_PassesOnNewOptions(t *testing.T) {
	for trigger, build := range map[string]string{"pass for=2s\nfail a:g:0.2": newBuild, "retry a": ""} {
		p := newPlayer(t)
		p.run("start\nsubmit a")
		p.startGroup("a", "first", true)
		p.run("suspend a:g children=0 name=step program=old\nfail a:g:0")

		p.build = build
		require.Contains(t, p.run(trigger), "launch a.2 job=a g:restart")
		require.Regexp(t, `launch a:g.2 .*meros-map-options:second.* 0:restart`, p.startGroup("a.2", "second", true))
		require.Regexp(t, `launch a:g:0.\d .*limit=1m0s`, p.run("suspend a:g.2 children=0 name=step max_time=1m\npass for=5s"))
	}
}

// A plain function that is a workflow's step passes on the failure of a member.
func TestMapGroup_RestartsWithinAnEndlessStep(t *testing.T) {
	for _, permanent := range []string{"", "1"} {
		p := newPlayer(t)
		p.run("start\nsubmit a\nsuspend a workflow=1 children=s")
		p.startGroup("a:s", "", false)
		p.run("suspend a:s:g children=0,1\nfinish a:s:g:0\nfail a:s:g:1 permanent=" + permanent + "\nfail a:s:g.2 permanent=1")
		require.Equal(t, permanent == "", p.q.isRetriable(p.q.jobs["a:s"], 0, p.q.jobs["a:s:g"]))
	}
}
