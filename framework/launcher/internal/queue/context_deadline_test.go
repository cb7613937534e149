package queue

import (
	"encoding/json"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

var writeContextFixture = flag.String("write-context-fixture", "", "write the records of TestContextDeadline_OpensFixture to this new file")

// withDeadline adds the option within, the time that a context has left, to a suspension. With due, that
// context's deadline is stored already, and passes so long after the start.
func (p *player) withDeadline(r *envelope.Report) {
	if p.args["within"] == "" {
		return
	}
	d := &envelope.Deadline{In: p.duration("within")}
	if p.args["due"] != "" {
		d.Due = p.start.Add(p.duration("due")).UnixNano()
	}

	children, err := r.Children()
	require.NoError(p.t, err)
	for i := range children {
		children[i].Deadline = d
	}
	require.NoError(p.t, r.SetChildren(children))
	if r.Wait != nil {
		r.Wait.Deadline = d
	}
}

func (p *player) givenTo(id offer.TaskID) envelope.Attempt {
	require.Contains(p.t, p.running, id)
	given, _ := envelope.Split(p.running[id].Data)
	a, err := envelope.ParseAttempt(given)
	require.NoError(p.t, err)
	return a
}

func TestContextDeadline_EndsAStep(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a workflow=1 children=x within=1h\npass for=59m\ntakeover")
	require.Contains(t, p.run("pass for=1m"), "kill a:x")
	x := p.givenTo("a.2").Children[0]
	require.True(t, x.Expired)
	require.Equal(t, p.start.Add(time.Hour).UnixNano(), x.Due)

	require.NotContains(t, p.run("suspend a.2 children=y within=1h due=1h"), "launch a:y")
	require.True(t, p.givenTo("a.3").Children[1].Expired)
}

func TestContextDeadline_YieldsToAnEarlierDeadline(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=x within=1h deadline=1m\npass for=1m")
	x := p.givenTo("a.2").Children[0]
	require.False(t, x.Expired)
	require.Equal(t, p.start.Add(time.Hour).UnixNano(), x.Due)
}

func TestContextDeadline_EndsAWait(t *testing.T) {
	for wait, want := range map[string]string{"for=2h": envelope.Expired, "signal=s": envelope.Expired, "signal=s for=1h": "s", "for=1h": ""} {
		p := newPlayer(t)
		p.run("start\nsubmit a\nsuspend a workflow=1 wait=w within=1h " + wait + "\npass for=30m\nskip a")
		require.Empty(t, p.run("suspend a.2 wait=w within=1h "+wait+"\ntakeover\npass for=29m"))
		p.run("pass for=1m")
		require.Equal(t, []envelope.Answer{{ID: "w", Signal: want, Due: p.now.UnixNano()}}, p.givenTo("a.3").Answers, wait)
	}
}

func TestContextDeadline_IsRenewedByARetry(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a workflow=1 wait=w for=1m within=1h\npass for=1m\nsuspend a.2 children=x,y within=1h due=1h")
	p.run("finish a:x\npass for=2h\nfail a.3 permanent=1\nretry a\ntakeover")
	given := p.givenTo("a.4")
	require.Equal(t, []int64{0, 0, 0}, []int64{given.Answers[0].Due, given.Children[0].Due, given.Children[1].Due})

	p.run("suspend a.4 children=y within=1h\ntakeover\npass for=59m")
	require.Equal(t, job.Running, p.job("a:y").State)
	p.run("pass for=1m")
	require.Equal(t, p.now.UnixNano(), p.givenTo("a.5").Children[1].Due)

	p.run("submit b\nsuspend b workflow=1 wait=w for=2h within=1h\npass for=1h\nfail b.2 permanent=1\nretry b")
	require.Empty(t, p.givenTo("b.3").Answers, "it sleeps again")
}

// Every later release must go on with these deadlines, and with a group of Map.
func TestContextDeadline_OpensFixture(t *testing.T) {
	p := newPlayer(t)
	if *writeContextFixture != "" {
		p.run("start\nsubmit a,b\nsuspend a workflow=1 wait=first for=1h within=0s\nsuspend a.2 children=x wait=w signal=s within=1h")
		p.run("suspend a:x wait=w signal=never")
		p.startGroup("b", "{}", true)
		p.run("suspend b:g children=0\nsuspend b:g:0 wait=w signal=never")
		text, _ := json.MarshalIndent(p.store, "", " ")
		require.NoError(t, os.WriteFile(*writeContextFixture, append(text, '\n'), 0o644))
		p = newPlayer(t)
	}
	text, err := os.ReadFile("testdata/records/contexts.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &p.store))

	p.run("start\npass for=1h")
	require.True(t, p.q.jobs["a:x"].outcome("x").Expired)
	answers := p.givenTo("a.3").Answers
	require.Equal(t, []string{envelope.Expired, envelope.Expired}, []string{answers[0].Signal, answers[1].Signal})
	require.Equal(t, map[job.State]int{job.Suspended: 1, job.Waiting: 2}, p.job("b").Children)
}
