package queue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/scenario"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// In a scenario each line of a "do" is a verb, perhaps an ID, and options as KEY=VALUE; see play. The
// output has the launches, the kills and the answers. Every job is a call of the function f, unless it
// has a name, and needs one cpu.
func TestScenarios(t *testing.T) {
	scenario.Each(t, func(t *testing.T, path string) {
		p := &player{world: newWorld(t), callers: map[string]*Request{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p.t = t
			p.out.Reset()
			for line := range strings.Lines(d.Input) {
				p.play(strings.Fields(line))
				p.settle()
				p.check()
			}
			return p.out.String()
		})
	})
}

type player struct {
	*world
	callers map[string]*Request
	args    map[string]string
}

func (p *player) number(key string) int {
	n, err := strconv.Atoi(cmp.Or(p.args[key], "0"))
	require.NoError(p.t, err)
	return n
}

func (p *player) duration(key string) time.Duration {
	d, err := time.ParseDuration(cmp.Or(p.args[key], "0s"))
	require.NoError(p.t, err)
	return d
}

func (p *player) list(key string) []string {
	return strings.FieldsFunc(p.args[key], func(r rune) bool { return r == ',' })
}

func (p *player) task(id string) core.Task {
	t := function(id, cmp.Or(p.args["name"], "f"), strings.Repeat(p.args["input"], max(p.number("times"), 1)))
	t.After, t.Priority = p.list("after"), p.number("priority")
	t.Task.Resources = resource.Must("cpus:" + cmp.Or(p.args["cpus"], "1"))
	if p.args["retries"] == "none" {
		t.Retry = &core.Retry{}
	} else if p.args["retries"] != "" {
		t.Retry = &core.Retry{Failures: p.number("retries"), First: 10 * time.Second}
	}
	if p.args["start"] != "" {
		t.Start = p.start.Add(p.duration("start"))
	}
	if key := p.args["key"]; key != "" {
		t.Limit = &core.Limit{Key: key, Running: p.number("running"), Starts: p.number("starts"), Per: p.duration("per"),
			InProgress: p.number("in_progress")}
	}
	t.Task.MaxCompletion = p.duration("max_time")
	t.Deadline = p.duration("deadline")
	t.Heartbeat = p.duration("heartbeat")
	if p.args["last"] != "" {
		t.Array = &core.Array{First: p.number("first"), Last: p.number("last"), Parallel: p.number("parallel")}
	}
	t.AfterAny, t.AfterFailure, t.Held = p.list("any"), p.list("failure"), p.args["held"] != ""
	if list := p.args["indices"]; list != "" {
		t.Array = &core.Array{Indices: list}
	}
	if h := p.args["header"]; h != "" {
		t.Headers = map[string]string{"h": strings.Repeat(h, max(p.number("times"), 1))}
	}
	if l := p.args["label"]; l != "" {
		t.Task.Labels = []resource.Label{{Key: "l", Value: l}}
	}
	return t
}

func (p *player) spec(id string) Spec {
	t := p.task(id)
	if p.args["group"] == "" {
		return Spec{Task: &t}
	}
	g := &core.Group{ID: id, After: t.After, AfterAny: t.AfterAny, AfterFailure: t.AfterFailure, Start: t.Start, Retry: t.Retry,
		Limit: t.Limit, Array: t.Array}
	for i := range p.number("group") {
		g.Tasks = append(g.Tasks, script(fmt.Sprint(id, "-", i), 0))
	}
	return Spec{Group: g}
}

func (p *player) query() job.Query {
	q := job.Query{Limit: p.number("limit"), Cursor: p.args["cursor"], OldestFirst: p.args["order"] != "newest",
		Filter: job.Filter{Names: p.list("name"), Parent: p.args["parent"], TopLevel: p.args["top"] != "", Steps: p.args["steps"] != ""}}
	for _, s := range p.list("state") {
		q.States = append(q.States, job.State(s))
	}
	if l := p.args["label"]; l != "" {
		q.Labels = map[string]string{"l": l}
	}
	if p.args["since"] != "" {
		q.Since = p.start.Add(p.duration("since"))
	}
	if p.args["until"] != "" {
		q.Until = p.start.Add(p.duration("until"))
	}
	return q
}

func (p *player) play(fields []string) {
	verb, id := fields[0], ""
	p.args = map[string]string{}
	for _, f := range fields[1:] {
		if key, value, is := strings.Cut(f, "="); is {
			p.args[key] = value
		} else {
			id = f
		}
	}
	ask := func(a Action, specs ...Spec) {
		a.Origin = map[string]Origin{"program": FromProgram, "http": FromHTTP}[p.args["from"]]
		p.callers[p.args["as"]] = p.request(a, specs, func(answer Answer, err error) { p.print(strings.TrimSpace(verb+" "+id), &a, answer, err) })
	}
	var specs []Spec
	for each := range strings.SplitSeq(id, ",") {
		specs = append(specs, p.spec(each))
	}
	switch verb {
	case "start":
		p.cfg.Core.MaxTasks = cmp.Or(p.number("max"), 1_000_000)
		p.total, p.cfg.Window = cmp.Or(p.number("cpus"), 100), p.number("window")
		p.cfg.KeepCount, p.cfg.KeepBytes = cmp.Or(p.number("count"), 1000), cmp.Or(p.number("bytes"), 1<<20)
		p.lead()
	case "takeover": // [clock=how far the new leader's is ahead]
		p.now = p.now.Add(p.duration("clock"))
		clear(p.callers)
		p.lead()
	case "deploy": // NAME,... or none, with the options of set_periodic; without an ID the leader has no list
		p.cfg.Schedules = p.schedules(id)
		p.now = p.now.Add(p.duration("clock"))
		clear(p.callers)
		p.lead()
	case "save":
		p.saved = maps.Clone(p.store)
	case "restore":
		clear(p.callers)
		p.restore()
	case "lose":
		p.report(offer.TaskID(id), offer.Gone, nil)
	case "store":
		p.slowStore, p.storeFull = id == "slow", id == "full"
		p.limit = p.number("limit")
	case "commit":
		p.finishCommit()
	case "keys":
		p.say("%s", strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(p.store)), " "), Prefix, ""))
	case "pass":
		p.pass(p.duration("for"))
	case "submit":
		ask(Action{}, specs...)
	case "call":
		ask(Action{Wait: id, CancelIfAbandoned: true}, specs...)
	case "leave":
		p.step(Withdrawn{p.callers[id], true})
	case "wait":
		ask(Action{Wait: id})
	case "lookup":
		ask(Action{Lookup: id})
	case "cancel":
		ask(Action{Cancel: id})
	case "forget":
		ask(Action{Forget: id})
	case "watch":
		ask(Action{Admin: &Admin{Op: Inspect, ID: id, Revision: p.q.index.revision(p.q.jobs[id])}})
	case "update":
		u := &job.Update{Priority: new(p.number("priority"))}
		if p.args["timeout"] != "" {
			u.Timeout = new(job.Duration(p.duration("timeout")))
		}
		ask(Action{Admin: &Admin{Op: Update, ID: id, Update: u}})
	case "signal_process":
		ask(Action{Admin: &Admin{Op: SignalProcess, ID: id, UnixSignal: offer.Signal{Number: p.number("number")}}})
	case "reasons":
		for _, j := range p.q.list(new(p.query())).Jobs {
			p.say("%s", strings.TrimSpace(fmt.Sprintf("%s: %s %s", j.ID, j.State, j.Reason)))
		}
	case "set_periodic":
		var owner *Owner
		if name := p.args["owner"]; name != "" {
			owner = &Owner{Name: name, Groups: []string{"a"}}
		}
		ask(Action{Admin: &Admin{Op: SetPeriodic, Owner: owner, Periodic: &job.Periodic{Name: id, Every: p.duration("every"),
			Cron: strings.ReplaceAll(p.args["cron"], "_", " "), Overlap: job.Overlap(p.args["overlap"]), Task: p.task("")}}})
	case "send":
		ask(Action{Admin: &Admin{Op: Send, ID: id, Signal: p.signal()}, Share: p.share()})
	case "park", "refuse", "decline":
		p.playStall(verb, offer.TaskID(id))
	case "read":
		p.read(offer.TaskID(id))
	case "finish", "fail", "progress", "postpone", "suspend":
		for each := range strings.SplitSeq(id, ",") {
			p.reportAs(verb, offer.TaskID(each))
		}
	default:
		ask(Action{Admin: &Admin{Op: Op(verb), ID: id, Query: p.query(), AllSteps: p.args["all"] != "", Field: p.args["field"]}})
	}
}

func (p *player) reportAs(verb string, id offer.TaskID) {
	r := envelope.Report{Kind: envelope.Error, Text: p.args["error"], Permanent: p.args["permanent"] != "", Round: p.number("round")}
	switch verb {
	case "finish":
		p.report(id, offer.Finished, []byte(strings.Repeat(p.args["result"], max(p.number("times"), 1))))
		return
	case "progress":
		r.Kind = envelope.Running
		r.Progress = &envelope.Progress{Done: int64(p.number("done")), Total: 10, Checkpoint: []byte(p.args["checkpoint"])}
		p.report(id, offer.Running, r.Encode())
		return
	case "suspend":
		var children []core.Task
		for _, key := range p.list("children") {
			children = append(children, p.task(key))
		}
		p.report(id, offer.Failed, p.withWait(suspension(p.t, children...)))
		return
	case "postpone":
		r.Kind, r.After = envelope.Postponed, p.duration("for")
	}
	p.report(id, offer.Failed, r.Encode())
}

func (p *player) print(what string, asked *Action, a Answer, err error) {
	d := a.Details
	switch r := a.Result; {
	case err != nil:
		p.say("%s: error: %s", what, strings.TrimPrefix(err.Error(), "launcher: "))
	case r.ID != "":
		line := fmt.Sprintf("%s: %s %v attempts=%d %.20s%s", what, r.JobState, r.State, r.Attempts, resultText(&r), r.Message)
		if !r.NextAttempt.IsZero() {
			line += fmt.Sprint(" next=", r.NextAttempt.Sub(p.start))
		}
		p.say("%s", strings.TrimSpace(line))
	case d == nil:
		p.say("%s: ok", what)
	case asked.Admin.Op == Inspect:
		p.printJob(&d.Jobs[0])
	default:
		var parts []string
		for _, j := range d.Jobs {
			parts = append(parts, j.ID+":"+string(j.State))
		}
		for _, c := range d.Counts {
			parts = append(parts, fmt.Sprintf("%s:%v", c.Name, c.States)+map[bool]string{true: "(paused)"}[c.Paused])
		}
		for _, periodic := range d.Periodics {
			next := periodic.Next.Sub(p.start).String()
			if periodic.Status.Paused {
				next = "paused"
			}
			parts = append(parts, periodic.Name+":"+next)
		}
		if op := asked.Admin.Op; op == RetryAll || op == CancelAll || op == SkipField {
			parts = append(parts, strconv.Itoa(d.Changed))
		}
		if d.Next != "" {
			parts = append(parts, "cursor="+d.Next)
		}
		p.say("%s", strings.TrimSpace(what+": "+strings.Join(parts, " ")))
	}
}

func resultText(r *Result) []byte {
	if r.State != offer.Finished {
		return nil
	}
	return r.Data
}

func (p *player) printJob(j *job.Job) {
	p.say("%s is %s", j.ID, j.State)
	for _, field := range [][2]string{{"why", j.Why}, {"error", j.Error}, {"input", string(j.Input)}, {"result", string(j.Result)}} {
		if field[1] != "" {
			p.say("  %s: %s", field[0], field[1])
		}
	}
	if j.KeptSteps != nil {
		p.say("  kept: %v", j.KeptSteps)
	}
	if j.Progress != nil {
		p.say("  progress: %d of %d", j.Progress.Done, j.Progress.Total)
	}
	if j.Children != nil {
		p.say("  children: %v", j.Children)
	}
	for _, a := range j.History {
		p.say("  %s", strings.TrimSpace(fmt.Sprintf("%s on %s at %v: %s %s", a.Task, a.Hostname, a.Started.Sub(p.start), a.State, a.Error)))
	}
}
