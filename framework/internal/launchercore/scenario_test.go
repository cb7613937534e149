package launchercore

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/scenario"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A world plays the master to a core, line by line.
type world struct {
	t       *testing.T
	c       *Core
	now     time.Time
	start   time.Time
	cfg     core.Config
	uuid    byte
	demands bool // the master plans
}

func TestScenarios(t *testing.T) {
	scenario.Each(t, func(t *testing.T, path string) {
		start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		w := &world{t: t, now: start, start: start}
		datadriven.RunTest(t, path, w.run)
	})
}

func (w *world) run(t *testing.T, d *datadriven.TestData) string {
	w.t = t
	var out strings.Builder
	if d.Cmd == "core" {
		w.cfg, w.demands = core.Config{Gather: -1}, false
		for _, a := range d.CmdArgs {
			w.configure(a.Key, strings.Join(a.Vals, ","))
		}
		c, err := New(w.cfg)
		require.NoError(t, err)
		w.c = c
		w.step(&out, Subscribed{Demands: w.demands, EndsKept: w.cfg.RetryUnstarted})
		return out.String()
	}
	switch d.Cmd {
	case "explain":
		for _, x := range w.c.Waiting(100) {
			group := ""
			if x.Group != "" {
				group = " of " + x.Group
			}
			fmt.Fprintf(&out, "%s%s %s\n", x.Task, group, x.Why)
		}
		return out.String()
	case "considered":
		x, known := w.c.Considered(d.CmdArgs[0].Key)
		fmt.Fprintf(&out, "known=%v offers=%d unused=%d\n", known, x.Offers, x.Unused)
		for i, r := range x.Last {
			if r.Offers > 0 || x.Since[i].Offers > 0 {
				fmt.Fprintf(&out, "%-31s %d of %d, %d of %d since the last launch\n", r.Reason, r.Declined, r.Offers, x.Since[i].Declined, x.Since[i].Offers)
			}
		}
		for _, u := range x.Examples {
			fmt.Fprintf(&out, "%s of %s with %s: %s\n", u.Offer, u.Slave, u.Resources, u.Why)
		}
		return out.String()
	case "describe":
		return w.c.Describe()
	}
	lines := strings.Split(d.Input, "\n")
	if d.Input == "" {
		lines = []string{""}
	}
	var offers []offer.Offer
	for _, line := range lines {
		f := strings.Fields(line)
		switch d.Cmd {
		case "submit":
			w.step(&out, Submitted{Task: w.task(f)})
		case "offers":
			offers = append(offers, w.offer(f))
		default:
			w.event(&out, d, f)
		}
	}
	if d.Cmd == "offers" {
		w.step(&out, Offered{Offers: offers})
	}
	if w.demands {
		w.pass(&out, 0)
	}
	require.NoError(t, w.c.Check())
	return out.String()
}

func (w *world) configure(key, value string) {
	d := func() time.Duration {
		x, err := time.ParseDuration(value)
		require.NoError(w.t, err)
		return x
	}
	switch key {
	case "policy":
		w.cfg.Policy = map[string]core.Policy{"spread": core.Spread, "bestfit": core.BestFit, "pack": core.Pack}[value]
	case "hold":
		w.cfg.Hold = d()
	case "gather":
		w.cfg.Gather = d()
	case "replace":
		w.cfg.Unreachable.Replace = d()
	case "failures":
		w.cfg.Retry.Failures = w.number(value)
	case "losses":
		w.cfg.Retry.Losses = w.number(value)
	case "finished":
		w.cfg.Retry.Finished = true
	case "factor":
		w.cfg.Retry.Factor = float64(w.number(value))
	case "demands":
		w.demands = true
	case "unstarted":
		w.cfg.RetryUnstarted = true
	case "strangers":
		w.cfg.KillStrangers = true
	case "roles":
		w.cfg.Roles = strings.Split(value, ",")
	case "max-tasks":
		w.cfg.MaxTasks = w.number(value)
	default:
		w.t.Fatalf("core %s is not known", key)
	}
}

func (w *world) number(s string) int {
	n, err := strconv.Atoi(s)
	require.NoError(w.t, err)
	return n
}

// task reads: ID RESOURCES [set=S] [priority=N] [ports=N] [policy=P] [backoff=K] [role=R] [accept=R,...] [field:OP:value ...]
func (w *world) task(f []string) core.Task {
	t := core.Task{Task: offer.Task{ID: offer.TaskID(f[0]), Resources: resource.Must(f[1]), Command: &offer.Command{Value: "true", Shell: true}}}
	for _, a := range f[2:] {
		key, value, is := strings.Cut(a, "=")
		switch {
		case !is || strings.Contains(key, ":"):
			parts := append(strings.SplitN(a, ":", 3), "")
			op, err := core.ParseOperator(parts[1])
			require.NoError(w.t, err)
			t.Constraints = append(t.Constraints, core.Constraint{Field: parts[0], Op: op, Value: parts[2]})
		case key == "prefer": // FIELD:VALUE
			field, wanted, _ := strings.Cut(value, ":")
			t.Preferences = append(t.Preferences, core.Constraint{Field: field, Op: core.Is, Value: wanted})
		case key == "set":
			t.Set = value
		case key == "priority":
			t.Priority = w.number(value)
		case key == "ports":
			t.Ports = w.number(value)
		case key == "policy":
			t.Policy = map[string]core.Policy{"spread": core.Spread, "bestfit": core.BestFit, "pack": core.Pack}[value]
		case key == "backoff":
			t.Backoff = value
		case key == "volume":
			path, size, _ := strings.Cut(value, ":")
			t.Volumes = append(t.Volumes, core.Volume{Path: path, Size: resource.Scalar(1000 * w.number(size))})
		case key == "only":
			t.VolumesOnly = true
		case key == "home":
			t.Home = offer.SlaveID(value)
		case key == "lease":
			lease, err := time.ParseDuration(value)
			require.NoError(w.t, err)
			t.Task.Lease = lease
		case key == "role":
			t.Role = value
		case key == "accept":
			t.AcceptedRoles = strings.Split(value, ",")
		case key == "patient":
			t.Patient = true
		case key == "preempt":
			t.Preempt = true
		case key == "max":
			limit, err := time.ParseDuration(value)
			require.NoError(w.t, err)
			t.Task.MaxCompletion = limit
		case key == "lineage":
			t.Lineage = value
		case key == "logs":
			t.Task.Files = &offer.Files{Logs: true}
		case key == "directory":
			t.Process = &core.Process{Directory: value}
		case key == "private":
			t.Task.Discovery = &offer.Discovery{Name: "db", Access: offer.AccessCluster}
		case key == "stop-signal":
			t.Task.StopSignal, _ = offer.ParseSignal(value)
		case key == "last":
			t.LastRetry = true
		case key == "function":
			t.Task.Command, t.Task.Function = nil, value
		case key == "large":
			t.Task.Data = make([]byte, 600<<10)
		case key == "warm":
			t.Task.Command, t.Task.Data = nil, warmcall.Join(value, nil)
			t.Task.Executor = &offer.Executor{ID: "worker", Function: warmcall.Worker}
		case key == "concurrency":
			t.Task.Executor.Labels = []resource.Label{{Key: message.ConcurrencyLabel, Value: value}}
		case key == "borrow":
			t.Borrow = true
		case key == "endless":
			t.Task.Endless = true
		case key == "host-volume":
			t.Task.Volumes = []offer.Volume{{ContainerPath: "data", HostPath: "/srv", ReadOnly: value == "ro"}}
		case key == "health":
			t.Task.Health = &offer.HealthCheck{Check: offer.Check{Kind: offer.CheckCommand, Command: &offer.Command{Value: value, Shell: true}}}
		case key == "slave":
			t.Slave = offer.SlaveID(value)
		case key == "unreachable":
			t.Unreachable = &core.Unreachable{}
		case key == "never":
			t.Retry = &core.Retry{Losses: core.Never}
		default:
			w.t.Fatalf("task %s is not known", a)
		}
	}
	return t
}

// offer reads: ID SLAVE RESOURCES [role=R] [ATTRIBUTES]
func (w *world) offer(f []string) offer.Offer {
	o := offer.Offer{ID: offer.OfferID(f[0]), SlaveID: offer.SlaveID(f[1]), Hostname: "host-" + f[1], Role: "*", Resources: resource.Must(f[2])}
	for _, a := range f[3:] {
		if home, is := strings.CutPrefix(a, "home="); is { // what resident tasks have: ID=AMOUNTS=PATH:SIZE
			f := strings.Split(home, "=")
			t := w.task([]string{f[0], f[1], "volume=" + f[2]})
			_, _, own, err := reservationOps(&t, o.Role, "")
			require.NoError(w.t, err)
			o.Resources = o.Resources.Add(own)
			continue
		}
		if grant, is := strings.CutPrefix(a, "for="); is { // DEMAND:N,N...
			id, units, _ := strings.Cut(grant, ":")
			o.Demand = offer.DemandID(id)
			for n := range strings.SplitSeq(units, ",") {
				o.Units = append(o.Units, w.number(n))
			}
			continue
		}
		if build, is := strings.CutPrefix(a, "build="); is {
			o.Build = build
			continue
		}
		if a == "unfiltered" {
			o.Support.Lacks |= offer.AbilityPrivate
			continue
		}
		if a == "loan" {
			o.Resources = offer.AsLoan(o.Resources)
			continue
		}
		if a == "maintained" {
			o.Unavailability = &offer.Unavailability{Start: w.start}
			continue
		}
		if role, is := strings.CutPrefix(a, "role="); is {
			o.Role = role
			continue
		}
		list, err := offer.ParseAttributes(a)
		require.NoError(w.t, err)
		o.Attributes = list
	}
	return o
}

func (w *world) event(out *strings.Builder, d *datadriven.TestData, f []string) {
	arg := func(key string) string {
		var v string
		if d.HasArg(key) {
			d.ScanArgs(w.t, key, &v)
		}
		return v
	}
	switch d.Cmd {
	case "group":
		g := core.Group{ID: arg("id")}
		if n := arg("priority"); n != "" {
			g.Priority = w.number(n)
		}
		if d.HasArg("again") {
			g.Retry = &core.Retry{Failures: core.Forever}
		}
		for _, line := range strings.Split(d.Input, "\n") {
			g.Tasks = append(g.Tasks, w.task(strings.Fields(line)))
		}
		if f[0] == strings.Fields(d.Input)[0] {
			w.step(out, SubmittedGroup{Group: g})
		}
	case "adopt":
		w.step(out, Adopted{Task: w.task(f[1:]), At: core.Placed{Task: offer.TaskID(arg("as")), Attempt: w.number(arg("attempt")), Slave: offer.SlaveID(strings.TrimPrefix(f[0], "nowhere")),
			Hostname: "host-" + f[0]}, State: offer.Running})
	case "status":
		var st offer.State
		require.NoError(w.t, st.UnmarshalText([]byte("TASK_"+f[1])))
		w.uuid++
		status := offer.Status{TaskID: offer.TaskID(f[0]), State: st, UUID: offer.UUID{w.uuid}, SlaveID: "s"}
		for _, a := range f[2:] {
			switch a {
			case "by-master":
				status.UUID = offer.UUID{}
			case "healthy", "unhealthy":
				status.Healthy = new(a == "healthy")
			case "bad-input":
				status.Data = []byte(`{"meros_failure":"bad_input"}`)
			case "by-slave":
				status.Source = offer.SourceSlave
			case "signal":
				status.Exit = &offer.Exit{Signal: 9}
			default:
				require.NoError(w.t, status.Reason.UnmarshalText([]byte("REASON_"+a)))
			}
		}
		w.step(out, Updated{Status: status})
	case "explained": // DEMAND STATE [REASON] MESSAGE...
		st := offer.DemandStatus{ID: offer.DemandID(f[0]), Message: strings.Join(f[2:], " ")}
		require.NoError(w.t, st.State.UnmarshalText([]byte(f[1])))
		if len(f) > 2 && st.Reason.UnmarshalText([]byte(f[2])) == nil {
			st.Message = strings.Join(f[3:], " ")
		}
		if _, lacks, found := strings.Cut(st.Message, "it lacks "); found {
			st.Lacks = resource.Must(lacks).Quantities()
		}
		w.step(out, Explained{Statuses: []offer.DemandStatus{st}})
	case "kill":
		w.step(out, Killed{ID: f[0], Release: d.HasArg("release")})
	case "wipe":
		w.step(out, Abandoned{Task: offer.TaskID(f[0])})
	case "operated": // OPERATION STATE
		state := map[string]offer.OperationState{"FINISHED": offer.OperationFinished, "FAILED": offer.OperationFailed}[f[1]]
		w.step(out, Operated{Status: offer.OperationStatus{ID: offer.OperationID(f[0]), SlaveID: "s", State: state}})
	case "rescind":
		w.step(out, Rescinded{Offers: []offer.OfferID{offer.OfferID(f[0])}})
	case "disconnect":
		w.step(out, Disconnected{})
	case "subscribe":
		w.step(out, Subscribed{Demands: d.HasArg("demands")})
	case "pass":
		x, err := time.ParseDuration(f[0])
		require.NoError(w.t, err)
		w.pass(out, x)
	default:
		w.t.Fatalf("%s is not known", d.Cmd)
	}
}

// pass lets time pass, and the core tick when it wants to.
func (w *world) pass(out *strings.Builder, d time.Duration) {
	end := w.now.Add(d)
	for {
		at := w.c.Deadline()
		if at.IsZero() || at.After(end) {
			break
		}
		if at.After(w.now) {
			w.now = at
		}
		w.step(out, Tick{})
	}
	w.now = end
}

func (w *world) step(out *strings.Builder, ev Event) {
	effects := w.c.Step(w.now, ev, nil)
	for w.c.run != nil {
		effects = w.c.Step(w.now, Tick{}, effects)
	}
	for _, e := range effects {
		if _, tick := ev.(Tick); tick {
			fmt.Fprintf(out, "+%v ", w.now.Sub(w.start))
		}
		fmt.Fprintln(out, show(e))
	}
}

func show(e Effect) string {
	switch e := e.(type) {
	case Accept:
		var tasks []string
		for _, t := range e.Tasks {
			text := fmt.Sprintf("%s(%s)", t.ID, t.Resources)
			if t.Executor != nil {
				text += " in " + string(t.Executor.ID)
			}
			tasks = append(tasks, text)
		}
		var before strings.Builder
		for _, b := range e.Before {
			fmt.Fprintf(&before, "\n  %v %s", b.Operation.Kind, b.Operation.Resources)
		}
		if before.Len() > 0 {
			return strings.TrimRight(fmt.Sprintf("accept %v:%s\n  %s", e.Offers, before.String(), strings.Join(tasks, " ")), " \n")
		}
		return fmt.Sprintf("accept %v: %s, refuse the rest for %v", e.Offers, strings.Join(tasks, " "), e.Refuse)
	case Decline:
		return fmt.Sprintf("decline %v for %v", e.Offers, e.Refuse)
	case Declare:
		return showDeclare(e)
	case Avoiding:
		s := "avoiding"
		for _, a := range e.Slaves {
			s += fmt.Sprintf(" %s until %s: %s", a.Slave, a.Until.Format("15:04:05"), a.Why)
		}
		if len(e.Slaves) == 0 {
			s += " no slave"
		}
		for _, a := range e.Suspects {
			s += fmt.Sprintf("; suspecting %s: %s", a.Slave, a.Why)
		}
		return s
	case Suppress:
		return "suppress " + e.Role
	case Revive:
		return "revive " + e.Role
	case Kill:
		return fmt.Sprintf("kill %s on %s", e.Task, e.Slave)
	case Reconcile:
		return fmt.Sprintf("reconcile %v", e.Tasks)
	case Refused:
		return "refused: " + e.Refusal.Error()
	case Tell:
		o := e.Outcome
		s := fmt.Sprintf("tell %s %s", o.Task, o.Kind)
		if o.Placed.Task != "" {
			s += fmt.Sprintf(" %s on %s", o.Placed.Task, o.Placed.Slave)
		}
		if o.Kind != core.Launching && o.Kind != core.Wiped {
			s += " " + o.Status.State.String()
		}
		if o.Why != "" {
			s += ": " + o.Why
		}
		if !o.Again.IsZero() {
			s += ", again at " + o.Again.Format("15:04:05.000")
		}
		return s
	}
	return fmt.Sprintf("%T", e)
}

// Describe prints the state, for scenarios.
func (c *Core) Describe() string {
	var b strings.Builder
	live := 0
	for _, m := range c.tasks {
		if m.isLive() {
			live++
		}
	}
	fmt.Fprintf(&b, "%d tasks, %d attempts, %d strays, %d offers at hand, %d delays\n", len(c.tasks), live, len(c.replaced), len(c.pool.byOffer), len(c.backoffs))
	for _, u := range c.unitsBySubmission() {
		kind := "task"
		if u.group {
			kind = "group"
		}
		fmt.Fprintf(&b, "%s %s %s, attempt %d, failures %d, losses %d\n", kind, u.id, phases[u.phase], u.attempt, u.failures, u.losses)
		if u.phase != placed {
			continue
		}
		for _, m := range u.members {
			state := m.state.String()
			if m.ended {
				state += ", over"
			}
			fmt.Fprintf(&b, "  %s on %s %s\n", m.at.Task, m.at.Slave, state)
		}
	}
	var strays []string
	for id, s := range c.replaced {
		strays = append(strays, fmt.Sprintf("stray %s on %s\n", id, s.at.Slave))
	}
	slices.Sort(strays)
	b.WriteString(strings.Join(strays, ""))
	return b.String()
}
