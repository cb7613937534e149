package queue

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

var writeExtraFixture = flag.String("write-extra-fixture", "", "write the records of TestExtra_OpensFixture to this new file")

// withWait adds the options wait, any, signal, for, cancel, cleanup, final, nested, program, workflow, round,
// next and more to a suspension.
func (p *player) withWait(data []byte) []byte {
	r := envelope.ParseReport(data)
	r.Program, r.Workflow = p.args["program"], p.args["workflow"] != ""
	r.Cancel, r.More = p.list("cancel"), r.More || p.args["more"] != ""
	r.Round = p.number("round")
	r.Next = []byte(p.args["next"])
	r.Failures = p.failuresRead()
	if id := p.args["cleanup"]; id != "" {
		r.Cleanup, r.More = &envelope.Child{Key: id, Task: sparse.Encode(new(p.task(id))), Workflow: p.args["nested"] != ""}, true
	}
	if id := p.args["final"]; id != "" {
		r.Final, r.More = &envelope.Child{Key: id, Task: sparse.Encode(new(p.task(id)))}, true
	}
	if id := p.args["wait"]; id != "" {
		r.Wait = &envelope.Wait{ID: id, Any: p.list("among"), Signal: p.args["signal"], For: p.duration("for")}
	}
	p.withDeadline(r)
	return r.Encode()
}

func (p *player) signal() *job.Signal {
	return &job.Signal{Name: p.args["signal"], ID: p.args["id"], Sender: p.args["from"],
		Payload: []byte(strings.Repeat(p.args["payload"], max(p.number("times"), 1)))}
}

func (p *player) share() *Share {
	if p.args["share"] == "" {
		return nil
	}
	return &Share{Names: []string{"f"}, MiB: p.number("share")}
}

func (p *player) read(id offer.TaskID) {
	r := envelope.Report{Kind: envelope.Running, Round: p.number("round"), Read: &envelope.Read{Keys: p.list("keys"), After: p.args["after"] != ""}}
	p.report(id, offer.Running, r.Encode())
}

func (w *world) sayPage(m Message) {
	var page envelope.Page
	require.NoError(w.t, json.Unmarshal(m.Data, &page))
	line := fmt.Sprintf("page for %s on %s:", m.Executor, m.Slave)
	for _, o := range page.Outcomes {
		line += fmt.Sprintf(" %s:%d", o.Key, len(o.Data))
		if o.Omitted {
			line += "(omitted)"
		}
	}
	w.say("%s", line)
}

func describeAnswers(a *envelope.Attempt) (parts []string) {
	for _, answer := range a.Answers {
		switch s := answer.Received; {
		case s != nil:
			parts = append(parts, fmt.Sprintf("%s=%s(from %s)", answer.ID, s.Payload, s.Sender))
		case answer.Child != "":
			parts = append(parts, answer.ID+"="+answer.Child)
		default:
			parts = append(parts, answer.ID+"=over")
		}
	}
	return parts
}

// run plays the lines of a scenario, and returns its output.
func (p *player) run(script string) string {
	p.out.Reset()
	for line := range strings.Lines(script) {
		p.play(strings.Fields(line))
		p.settle()
		p.check()
	}
	return p.out.String()
}

func newPlayer(t *testing.T) *player {
	return &player{world: newWorld(t), callers: map[string]*Request{}}
}

// Every later release must go on with these records of version 2.
func TestExtra_OpensFixture(t *testing.T) {
	p := newPlayer(t)
	if *writeExtraFixture != "" {
		p.run(`start
			submit a,b key=k in_progress=1 deadline=2h
			send a signal=ok payload=1 from=ann
			suspend a children=x,y wait=first any=x,y
			finish a:x result=7
			suspend a.2 cancel=y wait=approval signal=ok
			suspend a.3 wait=nap for=1h
			set_periodic p every=1m overlap=skip
			pass for=1m
			suspend p-20260101T000100Z wait=w signal=never`)
		text, _ := json.MarshalIndent(p.store, "", " ")
		require.NoError(t, os.WriteFile(*writeExtraFixture, append(text, '\n'), 0o644))
		p = newPlayer(t)
	}
	text, err := os.ReadFile("testdata/records/v2.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &p.store))
	p.now = p.now.Add(time.Minute)
	require.Equal(t, "submit a: ok\n", p.run("start\nsubmit a key=k in_progress=1 deadline=2h\npass for=58m"))
	require.True(t, p.q.jobs["a:y"].extras().Dismissed)
	require.Equal(t, "launch a.4 job=a x:7 y:TASK_KILLED first=x approval=1(from ann) nap=over\n", p.run("pass for=1m"))
	require.Equal(t, "kill a.4\n", p.run("pass for=1h"))
	require.Equal(t, []state{failed, failed}, []state{p.q.jobs["a"].state, p.q.jobs["b"].state})
}

func TestExtra_PlainJobsKeepVersion1(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a key=k running=1 label=x\nsuspend a children=c\ncancel a")
	for _, id := range []string{"a", "a:c"} {
		require.EqualValues(t, formatVersion, p.store[jobPrefix+id][0])
	}
}

// The store may get a parent's record without those of its children.
func TestWait_SurvivesASplitCommit(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=c wait=w signal=s")
	delete(p.store, jobPrefix+"a:c")
	delete(p.running, "a:c")
	require.Equal(t, "launch a.2 job=a\n", p.run("takeover"), "it runs again, to report its child")

	p.run("suspend a.2 children=c more=1")
	before := p.store[jobPrefix+"a:c"]
	task := p.running["a:c"]
	p.run("suspend a.3 cancel=c")
	p.store[jobPrefix+"a:c"], p.running["a:c"] = before, task
	require.Contains(t, p.run("takeover"), "kill a:c\n")
}

func TestSignal_Limits(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit many,large")
	for i := range job.MaxSignals {
		require.Equal(t, "send many: ok\n", p.run(fmt.Sprint("send many signal=s id=", i)))
	}
	require.Contains(t, p.run("send many signal=s"), "would have 101 signals")
	require.Equal(t, "send many: ok\n", p.run("send many signal=s id=0"))
	require.Contains(t, p.run("send large signal=s payload=1 times=16385"), "its payload has 16385 bytes")
	require.NotContains(t, p.run("send large signal=a payload=1 times=16384\nsend large signal=b payload=1 times=16384\n"+
		"send large signal=c payload=1 times=16384"), "error")
	require.Contains(t, p.run("send large signal=d payload=1 times=16384"), "of 65536 bytes together")
}

func TestShare_CountsResultsOfChildrenAndSignals(t *testing.T) {
	p := newPlayer(t)
	var keys, ids []string
	for i := range 20 {
		keys, ids = append(keys, fmt.Sprint("c", i)), append(ids, fmt.Sprint("a:c", i))
	}
	p.run("start bytes=10000000\nsubmit a,b\nsuspend a name=g children=" + strings.Join(keys, ","))
	require.Equal(t, "send b: ok\n", p.run("send b signal=s share=1"))
	p.run("finish " + strings.Join(ids, ",") + " result=1 times=60000\ntakeover")
	require.Contains(t, p.run("send b signal=t share=1"), "would take 1.1 MiB")
	require.Equal(t, "send b: ok\n", p.run("send b signal=s share=1"), "a repetition takes no room")
	require.Equal(t, "send b: ok\n", p.run("finish a.2\nsend b signal=t share=1"))
}
