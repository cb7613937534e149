package marathoncore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/testutil/scenario"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A world plays launcher, store and clients to a core, line by line.
type world struct {
	warnings []string // of the last answer

	onHold  bool
	t       *testing.T
	c       *Core
	cfg     marathontypes.Config
	now     time.Time
	start   time.Time
	out     *strings.Builder
	ask     uint64
	token   uint64
	store   map[string][]byte
	broken  bool // commits fail
	full    bool // those that set something do
	limit   int  // bytes that the store has room for; 0: any
	slow    bool // they are in flight until the store is asked for them
	flying  []Commit
	untold  []core.Outcome    // that are not written down, in order
	telling int               // so many of them are in the core's hands
	silent  bool              // probes come to nothing
	cluster bool              // what is declared to the cluster is shown
	events  bool              // notices are shown
	names   map[string]string // of instances, by id: as the output has them
	ids     map[string]string // and back
	counts  map[string]int
	waits   []core.Task // for a place
	probes  []Probe     // that nobody has answered
	slaves  int
	epoch   uint64 // of the masters
	saved   map[string][]byte
	volumes *offer.VolumeList // what the master lists; nil if it is not asked

	rechecks []Probe // scenarios leave them unanswered; see health_test.go

	watchesSlaves bool // the core has asked for the list of slaves
}

func TestScenarios(t *testing.T) {
	scenario.Each(t, func(t *testing.T, path string) {
		w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "db"}, CheckServices: true})
		w.begin()
		datadriven.RunTest(t, path, w.run)
	})
}

func newWorld(t *testing.T, cfg marathontypes.Config) *world {
	cfg.MinUptime = -1 // the tests that are about it set minUptimeSeconds
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return &world{t: t, cfg: cfg, now: start, start: start, store: map[string][]byte{}, names: map[string]string{}, ids: map[string]string{},
		counts: map[string]int{}, out: &strings.Builder{}}
}

// begin starts a leader with what is stored.
func (w *world) begin() {
	c, err := New(w.cfg)
	require.NoError(w.t, err)
	w.c, w.waits, w.probes, w.untold, w.telling, w.flying = c, nil, nil, nil, 0, nil
	var entries []Entry
	for _, k := range sortedKeys(w.store) {
		entries = append(entries, Entry{k, w.store[k]})
	}
	w.step(Loaded{Entries: entries, LeaderEpoch: w.epoch, OnHold: w.onHold, ListsVolumes: w.volumes != nil})
}

var verbs = map[string]marathontypes.Verb{"create": marathontypes.Create, "put": marathontypes.Put, "patch": marathontypes.Patch, "put-all": marathontypes.PutAll, "delete": marathontypes.Delete, "restart": marathontypes.Restart, "kill": marathontypes.KillInstances,
	"cancel": marathontypes.Cancel, "forgive": marathontypes.Forgive, "create-group": marathontypes.CreateGroup, "put-group": marathontypes.PutGroup, "patch-group": marathontypes.PatchGroup, "delete-group": marathontypes.DeleteGroup, "create-pod": marathontypes.CreatePod,
	"put-pod": marathontypes.PutPod, "delete-pod": marathontypes.DeletePod}

func (w *world) run(t *testing.T, d *datadriven.TestData) string {
	w.t, w.out = t, &strings.Builder{}
	arg := ""
	if len(d.CmdArgs) > 0 {
		arg = d.CmdArgs[0].Key
	}
	has := func(word string) bool {
		return slices.ContainsFunc(d.CmdArgs, func(a datadriven.CmdArg) bool { return a.Key == word })
	}
	if do, is := verbs[d.Cmd]; is {
		r := marathontypes.Request{Do: do, ID: arg, Body: []byte(d.Input), Force: has("force"), Scale: has("scale"), Replace: has("replace"), DryRun: has("dry-run")}
		if do == marathontypes.KillInstances {
			r.ID = ""
			for _, name := range strings.Fields(d.Input) {
				r.Instances = append(r.Instances, w.id(name))
			}
		}
		if do == marathontypes.Cancel {
			r.ID = "nothing"
			if len(w.c.deployments) > 0 {
				r.ID = w.c.deployments[0].ID
			}
		}
		w.ask++
		w.step(Asked{Ask: w.ask, Request: r})
		return w.out.String()
	}
	switch d.Cmd {
	case "volumes":
		for _, v := range w.c.Volumes() {
			fmt.Fprintln(w.out, w.name(v.ID), v.Slave, v.State, v.Paths, v.Sizes, "empty:", v.Empty)
		}
	case "change-volumes": // APP INSTANCE
		body := strings.Replace(d.Input, "{", fmt.Sprintf(`{"id":%q,"token":"t",`, w.id(d.CmdArgs[1].Key)), 1)
		w.ask++
		w.step(Asked{Ask: w.ask, Request: marathontypes.Request{Do: marathontypes.ChangeVolumes, ID: arg, Body: []byte(body)}})
	case "wiped":
		w.tell(core.Outcome{Kind: core.Wiped, Task: offer.TaskID(w.id(arg))})
	case "gone":
		w.status(w.id(arg), offer.GoneByOperator)
	case "forgotten": // its slave, by the masters
		w.status(w.id(arg), offer.Unknown)
	case "show":
		return w.c.Describe()
	case "pod":
		s, _ := w.c.Pod(arg)
		fmt.Fprintln(w.out, s.Status)
		for _, i := range s.Instances {
			fmt.Fprintln(w.out, w.name(i.ID), i.Status)
		}
		for _, x := range s.TerminationHistory {
			fmt.Fprintln(w.out, w.name(x.InstanceID), "has ended:", x.Message)
		}
	case "services": // the ports by which those who use an app know it
		for _, a := range w.c.Apps("/", false) {
			fmt.Fprintln(w.out, a.ID, NewApp(a.App).Ports)
		}
	case "versions": // of a group
		for _, v := range w.c.GroupVersions(arg) {
			fmt.Fprintln(w.out, v)
		}
	case "group": // ID [as of VERSION]
		at := spec.Time(0)
		if d.Input != "" {
			var err error
			at, err = spec.ParseTime(d.Input)
			require.NoError(t, err)
		}
		w.showGroup(w.c.Group(arg, at, false))
	case "events":
		w.events = !w.events
	case "declarations":
		w.cluster = !w.cluster
	case "drain", "undrain":
		w.step(Draining{Slave: offer.SlaveID(arg), Cancelled: d.Cmd == "undrain"})
	case "tell-again": // what could not be written
		w.tell()
	case "store":
		w.broken, w.full, w.slow = arg == "broken", arg == "full", arg == "slow"
		w.broken = w.broken || has("but-one") // the first that is in flight
		for len(w.flying) > 0 && !w.slow {
			w.arrive(has("but-one"))
		}
	case "arrive":
		w.arrive(false)
	case "rewrite": // what is stored, as an older version of the program may have written it
		from, to, _ := strings.Cut(d.Input, "\n")
		n := 0
		for _, k := range sortedKeys(w.store) {
			n += bytes.Count(w.store[k], []byte(from))
			w.store[k] = bytes.ReplaceAll(w.store[k], []byte(from), []byte(to))
		}
		require.NotZero(t, n, "%s is not stored", from)
	case "save":
		w.saved = maps.Clone(w.store)
	case "restore":
		w.store = maps.Clone(w.saved)
		w.epoch += 1 << 20
		w.onHold = has("hold")
		w.begin()
	case "resume":
		w.onHold = false
		w.step(Resumed{})
	case "announced":
		var list strings.Builder
		for _, p := range w.c.holdProblems() {
			fmt.Fprintf(&list, "%s: %s %s\n", p.Code, p.Kind, p.Message)
		}
		return list.String()
	case "election":
		w.epoch++
	case "stored":
		return string(w.store[arg])
	case "unknown":
		for _, name := range strings.Fields(d.Input) {
			id := offer.TaskID(w.id(name))
			w.tell(core.Outcome{Kind: core.Stranger, Task: id, Status: offer.Status{TaskID: id, State: offer.Running}})
		}
	case "next-leader":
		w.begin()
	case "place":
		w.place(len(w.waits))
	case "pass":
		x, err := time.ParseDuration(arg)
		require.NoError(t, err)
		w.pass(x)
	case "run", "end", "finish", "lose", "killing", "kill-done":
		for _, name := range strings.Fields(d.Input) {
			state := map[string]offer.State{"run": offer.Running, "end": offer.Failed, "finish": offer.Finished, "lose": offer.Unreachable, "killing": offer.Killing, "kill-done": offer.Killed}[d.Cmd]
			w.status(w.id(name), state)
		}
	case "min-uptime": // for pods, which cannot set their own
		w.cfg.MinUptime = defaultMinUptime
		w.begin()
	case "announce-exit":
		id := offer.TaskID(w.id(arg))
		st := offer.Status{TaskID: id, State: offer.Running, Source: offer.SourceMaster, Reason: offer.ReasonExecutorTerminated}
		w.tell(core.Outcome{Kind: core.Changed, Task: id, Status: st})
	case "well", "ill":
		for _, name := range strings.Fields(d.Input) {
			w.answer(w.id(name), d.Cmd == "well")
		}
	case "unreached": // the oldest probe
		p := w.probes[0]
		w.probes = w.probes[1:]
		w.step(Probed{Instance: p.Instance, Check: p.Check, Unreached: true})
	case "time-out": // the oldest probe
		p := w.probes[0]
		w.probes = w.probes[1:]
		w.pass(p.Timeout)
		w.step(Probed{Instance: p.Instance, Check: p.Check, Cause: "no answer"})
	case "silence": // nobody answers for so long
		x, err := time.ParseDuration(arg)
		require.NoError(t, err)
		w.silent = true
		w.pass(x)
		w.silent = false
	case "apart", "together":
		w.step(Apart{d.Cmd == "apart"})
	default:
		t.Fatalf("%s is not known", d.Cmd)
	}
	return w.out.String()
}

func (w *world) showGroup(g *Group) {
	if g == nil {
		fmt.Fprintln(w.out, "there is none")
		return
	}
	fmt.Fprintf(w.out, "%s of %s: after %v, enforces its role: %v\n", g.ID, g.Version, g.Dependencies, g.EnforceRole)
	for _, a := range g.Apps {
		fmt.Fprintf(w.out, "%s: %d of %s\n", a.ID, a.Instances, a.Cmd)
	}
	for _, sub := range g.Groups {
		w.showGroup(sub)
	}
}

func (w *world) id(name string) string {
	if id := w.ids[name]; id != "" {
		return id
	}
	if pod, container, is := strings.Cut(name, "/"); is {
		return w.id(pod) + "." + container
	}
	return name
}

// name shows an instance by its app and a number.
func (w *world) name(id string) string {
	if w.names[id] == "" {
		app, rest, _ := strings.Cut(id, ".")
		if _, container, is := strings.Cut(rest, "."); is {
			return w.name(strings.TrimSuffix(id, "."+container)) + "/" + container
		}
		w.counts[app]++
		w.names[id] = fmt.Sprint(app, w.counts[app])
		w.ids[w.names[id]] = id
	}
	return w.names[id]
}

// place gives instances that wait a place, each on a host of its own.
func (w *world) place(n int) {
	var outcomes []core.Outcome
	for _, t := range w.waits[:n] {
		w.slaves++
		at := core.Placed{Task: t.Task.ID, Attempt: 1, Slave: offer.SlaveID(fmt.Sprint("s", w.slaves)), Hostname: fmt.Sprint("host", w.slaves), Launched: w.now}
		for p := range t.Ports {
			at.Ports = append(at.Ports, uint64(31000+p))
		}
		outcomes = append(outcomes, core.Outcome{Kind: core.Launching, Task: t.Task.ID, Placed: at})
		if t.VolumesOnly {
			outcomes = append(outcomes, core.Outcome{Kind: core.Ended, Task: t.Task.ID, Status: offer.Status{State: offer.Finished}})
		}
	}
	w.waits = w.waits[n:]
	w.tell(outcomes...)
}

func (w *world) tell(outcomes ...core.Outcome) {
	w.untold = append(w.untold, outcomes...)
	w.work(w.handOver(nil))
}

// handOver tells everything that is not written down, as the launcher does: when the core has answered for what it was told before.
func (w *world) handOver(todo []Effect) []Effect {
	if w.telling > 0 || len(w.untold) == 0 {
		return todo
	}
	w.token++
	w.telling = len(w.untold)
	return w.c.Step(w.now, Told{w.token, slices.Clone(w.untold)}, todo)
}

func (w *world) status(id string, state offer.State) {
	kind := core.Changed
	if state.Terminal() {
		kind = core.Ended
	}
	st := offer.Status{TaskID: offer.TaskID(id), State: state, Time: w.now}
	if state == offer.Failed {
		st.Exit = &offer.Exit{Code: 1}
	}
	w.tell(core.Outcome{Kind: kind, Task: offer.TaskID(id), Status: st})
}

func (w *world) answer(id string, ok bool) {
	for n, p := range w.probes {
		if p.Instance == id {
			w.probes = slices.Delete(w.probes, n, n+1)
			status := map[bool]int{true: 200, false: 500}[ok]
			w.step(Probed{Instance: id, Check: p.Check, OK: ok, Status: status, Cause: fmt.Sprint("status ", status)})
			return
		}
	}
	w.t.Fatalf("nobody asks after %s", w.name(id))
}

func (w *world) pass(d time.Duration) {
	end := w.now.Add(d)
	for {
		at := w.c.Deadline()
		if at.IsZero() || at.After(end) {
			break
		}
		if at.After(w.now) {
			w.now = at
		}
		w.step(Tick{})
	}
	w.now = end
}

// step does what the core wants, and what follows from that.
func (w *world) step(ev Event) { w.work(w.c.Step(w.now, ev, nil)) }

func (w *world) work(todo []Effect) {
	for len(todo) > 0 {
		e := todo[0]
		todo = todo[1:]
		if text := w.show(e); text != "" {
			fmt.Fprintln(w.out, text)
		}
		switch e := e.(type) {
		case Commit:
			if w.slow || len(w.flying) > 0 {
				w.flying = append(w.flying, e)
				continue
			}
			todo = w.commit(e, todo)
		case WatchSlaves:
			w.watchesSlaves = true
		case ListVolumes:
			todo = w.c.Step(w.now, VolumesListed{List: *w.volumes}, todo)
		case Launch:
			w.waits = append(w.waits, e.Task)
		case LaunchGroup:
			w.waits = append(w.waits, e.Group.Tasks...)
		case Adopt:
			require.NoError(w.t, launchercore.ValidateTask(&e.Task, core.Config{Roles: w.cfg.Roles, JoinRoles: true}), "the reign would end")
		case Kill:
			w.waits = slices.DeleteFunc(w.waits, func(t core.Task) bool {
				ends := string(t.Task.ID) == e.Instance || strings.HasPrefix(string(t.Task.ID), e.Instance+".")
				if ends { // at once
					w.untold = append(w.untold, core.Outcome{Kind: core.Ended, Task: t.Task.ID, Status: offer.Status{State: offer.Killed}})
				}
				return ends
			})
			todo = w.handOver(todo)
		case Written:
			n := w.telling
			if w.telling = 0; e.Err == "" {
				w.untold = w.untold[n:]
				todo = w.handOver(todo)
			}
		case Probe:
			if e.Recheck {
				w.rechecks = append(w.rechecks, e)
				continue
			}
			if w.silent {
				todo = w.c.Step(w.now, Probed{Instance: e.Instance, Check: e.Check, Cause: "no answer"}, todo)
				continue
			}
			w.probes = append(w.probes, e)
		}
	}
	require.NoError(w.t, w.c.Check())
}

// arrive has the first commit that is in flight come to the store.
func (w *world) arrive(butOne bool) {
	e := w.flying[0]
	w.flying = w.flying[1:]
	todo := w.commit(e, nil)
	w.broken = w.broken && !butOne
	w.work(todo)
}

// grown is how many bytes there would be after a commit.
func (w *world) grown(e Commit) (bytes int) {
	after := maps.Clone(w.store)
	for _, ch := range e.Changes {
		if after[ch.Key] = ch.Value; ch.Value == nil {
			delete(after, ch.Key)
		}
	}
	for k, v := range after {
		bytes += len(k) + len(v) + kvtable.Overhead
	}
	return bytes
}

func (w *world) write(e Commit) {
	for _, ch := range e.Changes {
		if w.store[ch.Key] = ch.Value; ch.Value == nil {
			delete(w.store, ch.Key)
		}
	}
}

func (w *world) commit(e Commit, todo []Effect) []Effect {
	if w.limit > 0 && w.grown(e) > max(w.limit, w.grown(Commit{})) {
		return w.c.Step(w.now, Committed{Token: e.Token, Err: "there is no room", Full: true}, todo)
	}
	why := "the disk is full"
	if !w.broken && !(w.full && slices.ContainsFunc(e.Changes, func(ch Change) bool { return ch.Value != nil })) {
		why = ""
		var changes []keyvalue.Change
		for _, ch := range e.Changes {
			changes = append(changes, keyvalue.Change{Key: ch.Key, Value: ch.Value})
		}
		if err := kvtable.Check(changes); err != nil && !(e.Parts && err.Reason == offer.ReasonTooLarge) {
			return w.c.Step(w.now, Committed{Token: e.Token, Err: err.Error()}, todo)
		}
		w.write(e)
	}
	return w.c.Step(w.now, Committed{Token: e.Token, Err: why}, todo)
}

func accepting(t *core.Task) string {
	if len(t.AcceptedRoles) == 0 {
		return ""
	}
	return fmt.Sprintf(" accepting %v", t.AcceptedRoles)
}

func (w *world) show(e Effect) string {
	switch e := e.(type) {
	case Launch:
		home := ""
		if e.Task.Home != "" {
			home = fmt.Sprintf(" at home on %s after %d attempts", e.Task.Home, e.Task.Attempts)
		}
		if e.Task.VolumesOnly {
			home = fmt.Sprintf(" for its volumes only, on %q", e.Task.Slave)
		}
		if e.Task.Role != "" {
			home += " as " + e.Task.Role
		}
		return "launch " + w.name(string(e.Task.Task.ID)) + home + accepting(&e.Task)
	case LaunchGroup:
		return fmt.Sprintf("launch %s of %d%s", w.name(e.Group.ID), len(e.Group.Tasks), accepting(&e.Group.Tasks[0]))
	case Adopt:
		return fmt.Sprintf("adopt %s on %s", w.name(string(e.Task.Task.ID)), e.At.Hostname)
	case KillUnknown:
		return "kill unknown " + w.name(string(e.Task))
	case Reconcile:
		return "reconcile"
	case Wipe:
		return "wipe " + w.name(e.Instance)
	case Kill:
		if w.cluster && e.Policy != nil && e.Policy.WithinBudget {
			return "kill " + w.name(e.Instance) + " within its budget"
		}
		return "kill " + w.name(e.Instance)
	case SetReady:
		if w.cluster {
			return fmt.Sprintf("%s available: %v", w.name(string(e.Task)), e.Ready)
		}
	case SetProblems:
		if w.cluster {
			return fmt.Sprintf("problems: %q", e.Problems)
		}
	case Probe:
		what := "ready"
		if e.Check != Readiness {
			what = fmt.Sprint("check ", e.Check)
		}
		if w.silent || e.Recheck {
			return ""
		}
		return fmt.Sprintf("probe %s, %s: %s %s:%d%s", w.name(e.Instance), what, e.Protocol, e.Host, e.Port, e.Path)
	case Answer:
		if e.Err != nil {
			text := fmt.Sprintf("answer %d: %v", e.Err.Status, e.Err)
			for _, d := range w.c.deployments {
				text = strings.ReplaceAll(text, d.ID, "ID")
			}
			return text
		}
		text := "answer: done"
		if len(e.Result.Steps) > 0 {
			b, err := json.Marshal(e.Result.Steps)
			require.NoError(w.t, err)
			text += " " + string(b)
		}
		if k := e.Result.Hold; k != nil {
			text += fmt.Sprintf(", stopped: %v, target on %q", k.Stopped, k.TargetSlave)
		}
		for _, task := range e.Result.Tasks {
			text += " " + w.name(task.ID)
		}
		w.warnings = e.Result.Warnings
		return text
	case Written:
		if e.Err != "" {
			return "not written: " + e.Err
		}
	case Publish:
		if w.events {
			text := "event " + e.Notice.Type + " with"
			for _, name := range sortedKeys(e.Notice.Fields) {
				text += " " + name
				if yes, is := e.Notice.Fields[name].(bool); is {
					text += fmt.Sprint("=", yes)
				}
			}
			return text
		}
	case Fail:
		return "fail: " + e.Why
	}
	return ""
}
