package chronoscore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// An attempt is what the world knows of a task that was allowed to start.
type attempt struct {
	job   string
	due   int64
	token uint64
	ran   bool
	over  bool
	last  offer.State // if over
	began int         // counts what has happened
	ended int
}

// A world plays the store, the launcher and the cluster by chance: commits take long, fail, or are made by a process that then dies; places are found
// late; tasks are dropped, lost, fail and end.
type world struct {
	t       *rapid.T
	core    *Core
	now     time.Time
	rows    map[string][]Row
	store   map[string]any
	commits []Commit // under way: one at most
	waits   []string // submitted
	placed  []string // reported as launching, to be released
	batches int      // batches of outcomes
	release int      // how many of them are written down
	placing int      // the batch in which placed was told
	starts  []*attempt
	by      map[string]*attempt
	jobs    map[string]*Job
	acked   map[uint64]bool
	events  int
}

func (w *world) step(ev Event) {
	for _, e := range w.core.Step(w.now, ev, nil) {
		w.perform(e)
	}
}

func (w *world) perform(e Effect) {
	switch e := e.(type) {
	case Commit:
		w.commits = append(w.commits, e)
		require.Len(w.t, w.commits, 1, "one commit at a time")
		seen := map[string]bool{}
		for _, x := range e.Writes {
			require.False(w.t, seen[key(x)], "%s twice in a commit", key(x))
			seen[key(x)] = true
		}
	case Submit:
		w.waits = append(w.waits, e.Task)
	case Withdraw:
		for i, task := range w.waits {
			if task == e.Task {
				w.waits = append(w.waits[:i:i], w.waits[i+1:]...)
				w.tell(task, core.Ended, offer.Killed)
				return
			}
		}
	case Adopt: // the cluster is asked what has become of it
		if a := w.by[e.Task]; a == nil {
			w.tell(e.Task, core.Ended, offer.Dropped)
		} else if a.over {
			w.tell(e.Task, core.Ended, a.last)
		}
	case Release:
		w.release++
	case Answer:
		if e.Refusal == nil {
			w.acked[e.ID] = true
		}
	}
}

func key(x Write) string {
	switch {
	case x.Spec != nil || x.Gone == GoneJob:
		return "job " + x.Job
	case x.State != nil:
		return "state " + x.Job
	case x.Row != nil || x.Gone == GoneRow:
		return fmt.Sprint("row ", x.Job, x.Slot)
	case x.Run != nil:
		return fmt.Sprint("run ", x.Job, x.Run.Due)
	}
	return fmt.Sprint("run ", x.Job, x.Due)
}

func (w *world) tell(task string, kind core.Kind, state offer.State) {
	w.batches++
	w.step(Told{[]core.Outcome{{Kind: kind, Task: offer.TaskID(task), Placed: core.Placed{Task: offer.TaskID(task)}, Status: offer.Status{TaskID: offer.TaskID(task), State: state}}}})
}

// keep makes a commit durable.
func (w *world) keep(c Commit) {
	for _, x := range c.Writes {
		switch {
		case x.Gone != Nothing:
			delete(w.store, key(x))
		case x.Spec != nil:
			w.store[key(x)] = w.jobs[string(x.Spec)]
		case x.State != nil:
			w.store[key(x)] = Stored{Job{Name: x.Job}, *x.State}
		case x.Run != nil:
			w.store[key(x)] = StoredRun{x.Job, *x.Run}
		case x.Row != nil:
			if _, again := w.store[key(x)]; !again {
				w.store[key(x)] = *x.Row
				w.rows[x.Job] = append(w.rows[x.Job], *x.Row)
			}
		}
	}
}

// die starts another process, which knows what the store has. The tasks go on.
func (w *world) die() {
	w.core, w.commits, w.waits, w.placed, w.batches, w.release = New(Config{History: 1000, RetryAfter: 5 * time.Second, MaxCommit: 2}), nil, nil, nil, 0, 0
	var ev Loaded
	for _, k := range sorted(w.store) {
		switch x := w.store[k].(type) {
		case *Job:
			state, _ := w.store["state "+x.Name].(Stored)
			ev.Jobs = append(ev.Jobs, Stored{*x, state.State})
		case StoredRun:
			ev.Runs = append(ev.Runs, x)
		}
	}
	w.step(ev)
}

func (w *world) launch() {
	if w.release < w.placing || len(w.placed) == 0 || len(w.commits) > 0 {
		return
	}
	for _, task := range w.placed {
		out := w.core.Step(w.now, Prepared{task}, nil)
		start, is := out[0].(Start)
		for _, e := range out[1:] {
			w.perform(e)
		}
		if !is {
			w.tell(task, core.Ended, offer.Error)
			continue
		}
		require.Nil(w.t, w.by[task], "%s is launched twice", task)
		w.events++
		a := &attempt{job: w.name(task), due: start.Run.Due, token: start.Run.Token, began: w.events}
		for _, other := range w.starts {
			if other.job == a.job {
				require.True(w.t, other.over, "%s overlaps with another run", task)
				require.Less(w.t, other.token, a.token)
			}
		}
		w.starts = append(w.starts, a)
		w.by[task] = a
	}
	w.placed = nil
}

func (w *world) name(task string) string { return task[len(task)-1:] }

// end ends a task that was launched, and tells so; a process that is dead hears of it from the next one's reconciliation.
func (w *world) end(state offer.State) {
	for _, task := range sorted(w.by) {
		a := w.by[task]
		if a.over {
			continue
		}
		if state == offer.Running || state != offer.Dropped {
			a.ran = true
		}
		if state == offer.Dropped && a.ran {
			continue
		}
		w.events++
		a.over, a.last, a.ended = state.Terminal(), state, w.events
		kind := core.Changed
		if a.over {
			kind = core.Ended
		}
		w.tell(task, kind, state)
		return
	}
}

// Whatever happens in whatever order: runs of a job do not overlap, tokens rise, what may have started is not tried again by a job that runs at most
// once, and in the end each target has exactly one MISSED row, or a row for each attempt. A job that depends on another one runs after its last success,
// and not more often than that has succeeded.
func TestEveryTargetIsAccountedForWhateverHappens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &world{t: t, now: epoch, rows: map[string][]Row{}, store: map[string]any{}, by: map[string]*attempt{}, jobs: map[string]*Job{}, acked: map[uint64]bool{}}
		w.die()
		targets := rapid.Int64Range(1, 6).Draw(t, "targets")
		for i, name := range []string{"a", "b", "c"} {
			j := Job{Name: name, Spec: []byte(name), Epsilon: 10 * time.Second, AtMostOnce: true, CatchUp: CatchUp(rapid.IntRange(0, 2).Draw(t, "catchup")),
				Schedule: &Schedule{Start: epoch.Add(time.Duration(20+i) * time.Second), Period: Period{Time: 20 * time.Second}, Count: targets}}
			j.Patient = j.CatchUp == CatchNone && rapid.Bool().Draw(t, "patient")
			if name == "c" {
				j = Job{Name: name, Spec: []byte(name), AtMostOnce: true, Parents: []string{"a"}}
			}
			w.jobs[name] = &j
			w.step(Put{ID: uint64(i), Job: j, Sent: w.now})
			for len(w.commits) > 0 {
				c := w.commits[0]
				w.commits = nil
				w.keep(c)
				w.step(Committed{})
			}
		}
		committed := func(result Result, made bool) {
			if len(w.commits) == 0 {
				return
			}
			c := w.commits[0]
			w.commits = nil
			if made {
				w.keep(c)
			}
			w.step(Committed{Result: result})
			w.launch()
		}
		place := func() {
			if len(w.waits) > 0 && len(w.placed) == 0 {
				task := w.waits[0]
				w.waits, w.placed, w.placing = w.waits[1:], []string{task}, w.batches+1
				w.tell(task, core.Launching, offer.Staging)
				w.launch()
			}
		}
		pass := func(d time.Duration) {
			w.now = w.now.Add(d)
			w.step(Tick{})
		}
		t.Repeat(map[string]func(*rapid.T){
			"pass":            func(t *rapid.T) { pass(time.Duration(rapid.IntRange(0, 8000).Draw(t, "ms")) * time.Millisecond) },
			"commit":          func(*rapid.T) { committed(Done, true) },
			"commit again":    func(*rapid.T) { committed(Done, true) },
			"refuse":          func(*rapid.T) { committed(Refused, false) },
			"lose the answer": func(t *rapid.T) { committed(Again, rapid.Bool().Draw(t, "made")) },
			"place":           func(*rapid.T) { place() },
			"place again":     func(*rapid.T) { place() },
			"run":             func(*rapid.T) { w.end(offer.Running) },
			"finish":          func(*rapid.T) { w.end(offer.Finished) },
			"fail":            func(*rapid.T) { w.end(offer.Failed) },
			"lose":            func(*rapid.T) { w.end(offer.Gone) },
			"drop":            func(*rapid.T) { w.end(offer.Dropped) },
			"die":             func(*rapid.T) { w.die() },
		})
		for range 2000 { // all is well from here on
			committed(Done, true)
			place()
			w.end(offer.Finished)
			if at := w.core.Deadline(); at.After(w.now) {
				w.now = at
			}
			w.step(Tick{})
		}
		for _, name := range []string{"a", "b"} {
			missed, launched := map[int64]int{}, map[int64]int{}
			for _, r := range w.rows[name] {
				if r.Verdict == Missed {
					missed[r.Target]++
				}
			}
			for task, a := range w.by {
				if a.job == name && !(a.over && !a.ran) {
					launched[a.due]++
					require.True(t, a.over, task)
				}
			}
			for i := range targets {
				due := w.jobs[name].Schedule.Target(i).UnixMilli()
				require.Equal(t, 1, missed[due]+launched[due], "%s, target %d: missed %d, launched %d\n%+v", name, i, missed[due], launched[due], w.rows[name])
			}
		}
		successes, last, children, latest := 0, 0, 0, 0
		for _, a := range w.starts {
			switch {
			case a.job == "a" && a.last == offer.Finished:
				successes, last = successes+1, max(last, a.ended)
			case a.job == "c" && a.last != offer.Dropped:
				children, latest = children+1, max(latest, a.began)
			}
		}
		require.LessOrEqual(t, children, successes)
		require.GreaterOrEqual(t, latest, last, "nothing ran after the last success")
	})
}

func TestWhatIsTooMuchForOneCommitIsWrittenInParts(t *testing.T) {
	c := New(Config{})
	var ev Loaded
	for i := range 100 {
		ev.Jobs = append(ev.Jobs, Stored{Job: Job{Name: fmt.Sprint(i), Spec: []byte("x"), Disabled: true}})
	}
	out := c.Step(epoch, ev, nil)
	for i := range 100 {
		out = c.Step(epoch, Succeed{uint64(i), fmt.Sprint(i)}, out)
	}
	answers := 0
	for now := epoch; now.Before(epoch.Add(time.Minute)); now = now.Add(time.Second) {
		var next []Effect
		for _, e := range out {
			switch e := e.(type) {
			case Answer:
				answers++
			case Commit:
				result := Done
				if len(e.Writes) > 10 {
					result = Refused
				}
				next = c.Step(now, Committed{Result: result}, next)
			}
		}
		out = c.Step(now.Add(time.Second), Tick{}, next)
	}
	require.Equal(t, 100, answers)
}
