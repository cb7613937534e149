package chronoscore

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/testutil/scenario"
	"github.com/meros-project/meros/offer"
)

var epoch = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

// A player stands for the store, the launcher and the cluster of one Core. Commits are made at once unless "hold" was said; a task that is submitted
// finds a place and starts at once if "places" was said.
type player struct {
	t          *testing.T
	cfg        Config
	core       *Core
	now        time.Time
	out        strings.Builder
	id         uint64
	held       bool                // commits wait
	commit     *Commit             // that waits
	places     bool                // there are some
	waits      []string            // submitted tasks
	unreleased int                 // Release expected
	store      map[string]any      // what was committed
	specs      map[string]*Job     // for a restart
	tasks      map[string]struct{} // launched
	said       byte                // statuses by slaves

	framework  string
	onHold     bool
	restoredAt int64
}

func TestScenarios(t *testing.T) {
	scenario.Each(t, func(t *testing.T, path string) {
		p := &player{t: t, cfg: Config{History: 5, EachRow: true}, now: epoch, places: true, store: map[string]any{}, specs: map[string]*Job{}, tasks: map[string]struct{}{}, framework: "f1"}
		p.core = New(p.cfg)
		p.step(Loaded{Framework: p.framework})
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p.out.Reset()
			p.run(d)
			return p.out.String()
		})
	})
}

func (p *player) say(format string, args ...any) {
	fmt.Fprintf(&p.out, "%v: ", p.now.Sub(epoch))
	fmt.Fprintf(&p.out, format+"\n", args...)
}

// short writes the id of a task as job@due/attempt.
func short(task string) string {
	parts := strings.SplitN(task, ":", 4)
	due, _ := strconv.ParseInt(parts[1], 10, 64)
	return fmt.Sprintf("%s@%v/%s", parts[3], time.UnixMilli(due).Sub(epoch), parts[2])
}

func (p *player) long(short string) string {
	for task := range p.core.runs {
		if strings.HasPrefix(task, "ct:") && shortIs(task, short) {
			return task
		}
	}
	p.t.Fatalf("no task %s; there are %v", short, p.core.runs)
	return ""
}

func shortIs(task, want string) bool { return short(task) == want }

func (p *player) step(ev Event) {
	for _, e := range p.core.Step(p.now, ev, nil) {
		p.perform(e)
	}
}

func (p *player) perform(e Effect) {
	switch e := e.(type) {
	case Commit:
		require.Nil(p.t, p.commit, "one commit at a time")
		p.commit = &e
		if !p.held {
			p.committed(Done)
		}
	case Submit:
		p.say("submit %s", short(e.Task))
		p.waits = append(p.waits, e.Task)
		if p.places {
			p.place()
		}
	case Withdraw:
		p.say("withdraw %s", short(e.Task))
		if i := slices.Index(p.waits, e.Task); i >= 0 {
			p.waits = slices.Delete(p.waits, i, i+1)
			p.step(Explained{e.Task, "needs 16 cpus"})
			p.tell(e.Task, core.Ended, offer.Status{State: offer.Killed})
		}
	case Adopt:
		p.say("adopt %s", short(e.Task))
	case Stop:
		p.say("stop %s", short(e.Task))
	case Release:
		p.unreleased--
		if p.unreleased == 0 {
			p.launch()
		}
	case Answer:
		if e.Refusal != nil {
			p.say("answer %d: code %d, %s %s", e.ID, e.Refusal.Code, e.Refusal.Field, e.Refusal.Message)
		} else {
			p.say("answer %d", e.ID)
		}
	case Notify:
		p.say("notify %s: %s", e.Job.Name, e.Text)
	case Problems: // see TestProblems in internal/api/console
	default:
		p.t.Fatalf("effect %T", e)
	}
}

// place has everything that waits told as launching.
func (p *player) place() {
	waits := p.waits
	p.waits = nil
	for _, task := range waits {
		p.tasks[task] = struct{}{}
		p.tell(task, core.Launching, offer.Status{})
	}
}

// launch goes on with what was told as launching.
func (p *player) launch() {
	for _, task := range sorted(p.tasks) {
		delete(p.tasks, task)
		out := p.core.Step(p.now, Prepared{task}, nil)
		switch e := out[0].(type) {
		case Start:
			p.say("start %s token %d", short(task), e.Run.Token-uint64(epoch.UnixMilli()))
		case Veto:
			p.say("veto %s: %s", short(task), e.Why)
			p.tell(task, core.Ended, offer.Status{State: offer.Error, Message: e.Why})
		}
		for _, e := range out[1:] {
			p.perform(e)
		}
	}
}

func sorted[T any](m map[string]T) []string {
	var keys []string
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func (p *player) tell(task string, kind core.Kind, st offer.Status) {
	p.unreleased++
	st.TaskID = offer.TaskID(task)
	p.step(Told{[]core.Outcome{{Kind: kind, Task: offer.TaskID(task), Placed: core.Placed{Task: offer.TaskID(task), Hostname: "host", Launched: p.now}, Status: st}}})
}

func (p *player) committed(r Result) {
	writes := p.commit.Writes
	p.commit = nil
	if r == Done {
		for _, w := range writes {
			p.keep(w)
		}
	}
	p.step(Committed{Result: r, Why: "full"})
}

// keep is the store.
func (p *player) keep(w Write) {
	runKey := func(due int64) string { return fmt.Sprintf("run %s %d", w.Job, due) }
	switch {
	case w.Deleted != 0:
		p.store["deleted"] = w.Deleted
	case w.Gone == GoneJob:
		delete(p.store, "job "+w.Job)
		delete(p.store, "state "+w.Job)
	case w.Gone == GoneRun:
		delete(p.store, runKey(w.Due))
	case w.Gone == GoneRow:
		delete(p.store, fmt.Sprintf("row %s %d", w.Job, w.Slot))
	case w.Spec != nil:
		p.store["job "+w.Job] = p.specs[string(w.Spec)]
	case w.State != nil:
		p.store["state "+w.Job] = *w.State
	case w.Run != nil:
		p.store[runKey(w.Run.Due)] = StoredRun{w.Job, *w.Run}
	case w.Row != nil:
		p.store[fmt.Sprintf("row %s %d", w.Job, w.Slot)] = *w.Row
	}
}

func (p *player) restart() {
	p.core, p.commit, p.waits, p.unreleased = New(p.cfg), nil, nil, 0
	clear(p.tasks)
	ev := Loaded{Framework: p.framework, OnHold: p.onHold, RestoredAt: p.restoredAt}
	for _, key := range sorted(p.store) {
		switch x := p.store[key].(type) {
		case *Job:
			state, _ := p.store["state "+x.Name].(State)
			ev.Jobs = append(ev.Jobs, Stored{*x, state})
		case StoredRun:
			ev.Runs = append(ev.Runs, x)
		case int64:
			ev.Deleted = x
		}
	}
	p.step(ev)
}

// pass lets time go by, from deadline to deadline.
func (p *player) pass(d time.Duration) {
	end := p.now.Add(d)
	for range 100_000 {
		at := p.core.Deadline()
		if at.IsZero() || at.After(end) {
			p.now = end
			return
		}
		if at.After(p.now) {
			p.now = at
		}
		p.step(Tick{})
	}
	p.t.Fatal("it does not come to rest")
}

func (p *player) run(d *datadriven.TestData) {
	arg := func(key string) string {
		for _, a := range d.CmdArgs {
			if a.Key == key && len(a.Vals) > 0 {
				return a.Vals[0]
			}
		}
		return ""
	}
	duration := func(key string) time.Duration {
		if arg(key) == "" {
			return 0
		}
		x, err := time.ParseDuration(arg(key))
		require.NoError(p.t, err)
		return x
	}
	name := ""
	if len(d.CmdArgs) > 0 {
		name = d.CmdArgs[0].Key
	}
	p.id++
	switch d.Cmd {
	case "put":
		j := p.job(d, name, arg, duration)
		p.specs[string(j.Spec)] = &j
		p.step(Put{ID: p.id, Job: j, Sent: p.now})
	case "pause", "unpause":
		disabled := d.Cmd == "pause"
		var ifSpec []byte
		if d.HasArg("if-unchanged") {
			ifSpec = p.core.jobs[name].def.Spec
		}
		p.step(SetDisabled{p.id, name, disabled, func(spec []byte) []byte {
			j := *p.specs[string(spec)]
			j.Disabled = disabled
			j.Spec = fmt.Appendf(nil, "%s %v", spec, j.Disabled)
			p.specs[string(j.Spec)] = &j
			return j.Spec
		}, ifSpec})
	case "delete":
		p.step(Delete{p.id, name})
	case "now":
		p.step(RunNow{p.id, name, arg("arguments")})
	case "kill":
		p.step(Kill{p.id, name})
	case "succeed":
		p.step(Succeed{p.id, name})
	case "report":
		code, _ := strconv.Atoi(arg("code"))
		p.step(Report{p.id, p.long(name), code})
	case "progress":
		n, _ := strconv.Atoi(arg("elements"))
		p.step(Progress{p.id, p.long(name), uint64(n)})
	case "hold": // [off]: a commit that waits goes on waiting
		p.held = name != "off"
	case "commit": // [one|refused|again|deposed]
		p.held = name == "one"
		p.committed(map[string]Result{"": Done, "refused": Refused, "again": Again, "deposed": Deposed}[name])
	case "places":
		if p.places = name == "some"; p.places {
			p.place()
		}
	case "status":
		task := p.long(name)
		var state offer.State
		require.NoError(p.t, state.UnmarshalText([]byte("TASK_"+strings.ToUpper(d.CmdArgs[1].Key))))
		p.said++
		st := offer.Status{State: state, UUID: offer.UUID{p.said}, Time: p.now.Add(-duration("late"))}
		if state == offer.Failed {
			st.Exit = &offer.Exit{Code: 3}
		}
		for _, a := range d.CmdArgs {
			switch a.Key {
			case "reconciled":
				st.UUID, st.Source, st.Reason, st.Time = offer.UUID{}, offer.SourceMaster, offer.ReasonReconciliation, p.now
			case "draining":
				st.Reason, st.Message = offer.ReasonSlaveDraining, "the slave is draining"
			case "preempted":
				st.Reason, st.Message = offer.ReasonContainerPreempted, "preempted for role web"
			case "rebooted": // a master tells what it has heard from a slave
				st.Message = "the machine was restarted"
			}
		}
		kind := core.Changed
		if state.Terminal() {
			kind = core.Ended
		}
		p.tell(task, kind, st)
	case "pass":
		x, err := time.ParseDuration(name)
		require.NoError(p.t, err)
		p.pass(x)
	case "restart": // [after=TIME] [rows=MOST] [disable=FAILURES] [commit=RECORDS] [framework=ID] [on-hold=yes] [restored=yes]
		if n := arg("commit"); n != "" {
			p.cfg.MaxCommit, _ = strconv.Atoi(n)
		}
		if id := arg("framework"); id != "" {
			p.framework = id
		}
		if n := arg("disable"); n != "" {
			p.cfg.DisableAfter, _ = strconv.Atoi(n)
		}
		if n := arg("rows"); n != "" {
			p.cfg.MaxRows, _ = strconv.Atoi(n)
		}
		p.now = p.now.Add(duration("after"))
		p.onHold = arg("on-hold") != ""
		if arg("restored") != "" {
			p.restoredAt = p.now.UnixMilli()
		}
		p.restart()
	case "resume":
		p.step(Resumed{})
	case "clock": // by=STEP
		p.now = p.now.Add(duration("by"))
		p.step(Tick{})
	case "problems":
		for _, problem := range p.core.failures.reported {
			p.say("%s: %s %s", problem.Code, problem.Subject, problem.Message)
		}
	case "show":
		p.out.WriteString(p.core.Describe(epoch))
	case "history":
		for _, key := range sorted(p.store) {
			if r, is := p.store[key].(Row); is && strings.HasPrefix(key, "row "+name+" ") {
				text := fmt.Sprintf("%v/%d %s %s", time.UnixMilli(r.Target).Sub(epoch), r.Attempt, r.Verdict, r.Reason)
				if r.Elements > 0 {
					text += fmt.Sprintf(", %d elements", r.Elements)
				}
				if d.HasArg("times") {
					text += fmt.Sprintf("from %v to %v", time.UnixMilli(r.Start).Sub(epoch), time.UnixMilli(r.End).Sub(epoch))
				}
				fmt.Fprintln(&p.out, strings.TrimSpace(text))
			}
		}
	default:
		p.t.Fatalf("%s: unknown command", d.Cmd)
	}
}

// multiples is a Calendar that is due whenever so much time has passed since the epoch again.
type multiples time.Duration

func (m multiples) Next(after time.Time) time.Time {
	return epoch.Add((after.Sub(epoch)/time.Duration(m) + 1) * time.Duration(m))
}

func (p *player) job(d *datadriven.TestData, name string, arg func(string) string, duration func(string) time.Duration) Job {
	j := Job{Name: name, Epsilon: 10 * time.Second, Lease: duration("lease"), Retries: 2}
	if x := duration("epsilon"); x != 0 {
		j.Epsilon = x
	}
	if arg("every") != "" {
		count := int64(Forever)
		if n := arg("count"); n != "" {
			count, _ = strconv.ParseInt(n, 10, 64)
		}
		j.Schedule = &Schedule{Start: epoch.Add(duration("start")), Period: Period{Time: duration("every")}, Count: count}
	}
	if x := duration("crontab"); x != 0 {
		j.Schedule = &Schedule{Calendar: multiples(x), Text: arg("crontab"), Count: Forever}
	}
	if n := arg("retries"); n != "" {
		x, _ := strconv.Atoi(n)
		j.Retries = int32(x)
	}
	j.CatchUp = map[string]CatchUp{"last": CatchLast, "all": CatchAll}[arg("catchup")]
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "after":
			j.Parents = a.Vals
		case "disabled":
			j.Disabled = true
		case "soft":
			j.SoftError = true
		case "concurrent":
			j.Concurrent = true
		case "once":
			j.AtMostOnce = true
		case "patient":
			j.Patient, j.Epsilon = true, time.Minute
		case "async":
			j.Async = true
		}
	}
	spec, err := json.Marshal([]any{j, p.id})
	require.NoError(p.t, err)
	j.Spec = spec
	return j
}
