package launcher

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// A Task is one thing to run, with its placement and retry rules. Only the field Task is required.
//
//	Task           offer.Task      ID, Resources, and a Command, Function or Executor
//	After          []string        IDs that must finish first; needs Config.Store
//	Priority       int             higher ones are placed first
//	Preempt        bool            displace lower priorities of the same role
//	Retry          *Retry          which failures and losses are retried
//	Backoff        string          tasks of one name share a retry delay
//	Unreachable    *Unreachable    when to replace a task on a silent slave
//	Role           string          the role whose offers it uses
//	AcceptedRoles  []string        whose reservations it may use
//	Policy         Policy          Spread, BestFit or Pack
//	Constraints    []Constraint    conditions on the slave
//	Set            string          tasks that constraints and Spread count together
//	Ports          int             how many ports it needs
//	Volumes        []Volume        persistent volumes
//	Home           offer.SlaveID   the slave that already has the volumes
//	Attempts       int             attempts made before this submission
//
// [core.Task] has the details and defaults: go doc framework/launcher/core.Task.
type Task = core.Task

// A Group is a gang: its Tasks start together or not at all, and are retried together. It has an ID,
// and Priority, Preempt, Retry, Backoff and After as a Task has. See [core.Group].
type Group = core.Group

// A Retry says how many Failures and Losses are retried, whether a Finished task restarts, and how
// the delay grows from First by Factor up to Max. See [core.Retry].
type Retry = core.Retry

// An Outcome is an event of a Task or a Group: its Kind, the attempt (Placed) and the cluster's
// Status. See [core.Outcome].
type Outcome = core.Outcome

// Further types that package core defines.
type (
	// Volume is a task's persistent directory, with a Path and a Size. See [core.Volume].
	Volume = core.Volume
	// Constraint compares a slave's Field with Value by Op. See [core.Constraint].
	Constraint = core.Constraint
	// Operator is the comparison of a Constraint.
	Operator = core.Operator
	// Policy chooses among the slaves that could take a task.
	Policy = core.Policy
	// Unreachable says when to Replace a task whose slave does not answer. See [core.Unreachable].
	Unreachable = core.Unreachable
	// Placed says where an attempt was launched. See [core.Placed].
	Placed = core.Placed
	// Kind is the type of an Outcome. See [core.Kind].
	Kind = core.Kind
	// Waiting is a waiting Task, with the reason in Why. See [core.Waiting].
	Waiting = core.Waiting
	// Considered counts the offers that a set's tasks rejected, by reason. See [core.Considered].
	Considered = core.Considered
)

// The policies.
const (
	Spread  = core.Spread
	BestFit = core.BestFit
	Pack    = core.Pack
)

// The operators of constraints, by Marathon's names.
const (
	Unique  = core.Unique
	Cluster = core.Cluster
	GroupBy = core.GroupBy
	Like    = core.Like
	Unlike  = core.Unlike
	MaxPer  = core.MaxPer
	Is      = core.Is
)

// Fields of constraints that are not attributes.
const (
	FieldHostname = core.FieldHostname
	FieldRegion   = core.FieldRegion
	FieldZone     = core.FieldZone
)

// The kinds of outcomes.
const (
	Launching = core.Launching
	Changed   = core.Changed
	Retrying  = core.Retrying
	Replacing = core.Replacing
	Returned  = core.Returned
	Ended     = core.Ended
	Stranger  = core.Stranger
	Wiped     = core.Wiped
)

// Special values: Forever for Retry.Failures, Never for Retry.Losses, Wait for Unreachable.Replace.
const (
	Forever = core.Forever
	Never   = core.Never
	Wait    = core.Wait
)

// ParseOperator reads an operator's name, such as GROUP_BY.
func ParseOperator(name string) (Operator, error) { return core.ParseOperator(name) }

// Config configures a Launcher. The zero value is a launcher that keeps its tasks in memory only.
type Config struct {
	// Core sets the placement and retry policies. Its Roles must be among the session's. Each of its
	// fields has a default.
	Core core.Config

	// Store makes the launcher durable: it stores tasks and results there, under the key prefixes
	// "launcher/" and "headroom/", and continues with them after a restart or a takeover. Use
	// store.InCluster() with framework.Config.StandBy. Defaults to none.
	Store store.Store
	// KeepFor is how long Store keeps the record of an ended task. An expired ID is unknown, and runs
	// again if it is submitted again. Defaults to DefaultKeepFor.
	KeepFor time.Duration
	// KeepCount and KeepBytes limit the number and the size of these records; the oldest expire first.
	// Defaults to DefaultKeepCount and DefaultKeepBytes.
	KeepCount, KeepBytes int
	// Paused makes a launcher with a Store serve requests, but launch and kill nothing and collect no
	// results, until [Launcher.Resume]. A Resume is stored, and holds until a snapshot is restored or
	// an instance leads without Paused. Defaults to false.
	Paused bool

	// Load is for programs that persist outcomes themselves. It is called as a handler after the first
	// subscription, and must not block. It reads the program's state, calls Adopt and Submit, and then
	// calls done from any goroutine; an error ends the session. Until then the launcher launches
	// nothing and acknowledges no status. It cannot be combined with Store. Defaults to none.
	Load func(l *Launcher, s *framework.Session, done func(error))
	// OnOutcomes receives all new outcomes, in order, as a handler. It may call the Launcher and keep
	// the slice, and must not block. It calls done once, from any goroutine, when the outcomes are
	// persisted. Only then are the batch's tasks launched and its statuses acknowledged. After an
	// error the batch is delivered again, with newer outcomes, once TellAgain has passed. Defaults to
	// none.
	OnOutcomes func(l *Launcher, outcomes []Outcome, done func(error))
	// OnOutcome is the synchronous form of OnOutcomes, and cannot be combined with it. An outcome counts
	// as persisted when the function returns nil. It is a handler, so it must not wait for a
	// store.InCluster, as store.Put does: the answer would never come. Defaults to none.
	OnOutcome func(ctx context.Context, l *Launcher, o Outcome) error
	// Prepare may adjust a task to its place just before the launch, such as its environment. Changes
	// to ID and Resources are ignored. An error ends the attempt as TASK_ERROR. Defaults to none.
	Prepare func(task *offer.Task, at Placed) error
	// TellAgain is the delay before outcomes are delivered again after an error. Defaults to 1 s.
	TellAgain time.Duration
	// MaxUntold bounds the outcomes that wait to be persisted; beyond it the session ends. Defaults to
	// 1,000,000.
	MaxUntold int
	// Logger defaults to none.
	Logger *slog.Logger
}

// Validate reports the first field with a value that is not allowed.
func (cfg Config) Validate() error {
	bad := func(field string, value any, allowed string) error {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: Config.%s %v: %s", field, value, allowed))
	}
	switch {
	case cfg.TellAgain < 0 || cfg.TellAgain > time.Hour:
		return bad("TellAgain", cfg.TellAgain, "must be from 0 to 1h, 0 for the default")
	case cfg.OnOutcome != nil && cfg.OnOutcomes != nil:
		return bad("OnOutcome", "and OnOutcomes", "must not both be set")
	case cfg.Store != nil && cfg.Load != nil:
		return bad("Store", "and Load", "must not both be set")
	case cfg.Paused && cfg.Store == nil:
		return bad("Paused", true, "must be false without a Store")
	case cfg.KeepFor < 0 || cfg.KeepFor > 10*365*24*time.Hour:
		return bad("KeepFor", cfg.KeepFor, "must be from 0 to ten years, 0 for the default")
	case cfg.KeepCount < 0:
		return bad("KeepCount", cfg.KeepCount, "must not be negative, 0 for the default")
	case cfg.KeepBytes < 0:
		return bad("KeepBytes", cfg.KeepBytes, "must not be negative, 0 for the default")
	case cfg.MaxUntold < 0:
		return bad("MaxUntold", cfg.MaxUntold, "must not be negative, 0 for the default")
	}
	return cfg.Core.Validate()
}

// A Launcher places, launches and retries tasks. Its methods are safe for concurrent use. In a
// simulated cluster, call them only from handlers and from the test's goroutine.
type Launcher struct {
	cfg     Config
	log     *slog.Logger
	durable *durable // with a store: the work is done by the Launcher of its queue

	mu       sync.Mutex
	core     *core.Core
	session  *framework.Session
	todo     []core.Effect // in order
	ledger   ledger
	busy     bool      // on the handlers' goroutine
	alarm    time.Time // of the timer that is armed; zero: none is
	stop     func()
	arming   uint64
	last     time.Time               // the session's time when it was last asked for
	ahead    time.Duration           // by how much the core's time is ahead of it, because it was set back
	tellAt   time.Time               // when outcomes are told again that could not be; zero: at once
	launched map[offer.TaskID]Placed // not accepted yet, for Prepare
	budgets  map[string]offer.Budget // for the next session
	revoked  map[offer.TaskID]bool   // attempts that must not be launched
	takeover takeover
}

var _ interface {
	framework.Scheduler
	framework.Rescinder
	framework.Disconnecter
	framework.OperationReceiver
	framework.InstanceReceiver
} = (*Launcher)(nil)

// New makes a Launcher that does nothing until it is run.
func New(cfg Config) (*Launcher, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.TellAgain == 0 {
		cfg.TellAgain = time.Second
	}
	if cfg.MaxUntold == 0 {
		cfg.MaxUntold = 1_000_000
	}
	cfg.KeepFor = cmp.Or(cfg.KeepFor, DefaultKeepFor)
	cfg.KeepCount = cmp.Or(cfg.KeepCount, DefaultKeepCount)
	cfg.KeepBytes = cmp.Or(cfg.KeepBytes, DefaultKeepBytes)
	c, err := core.New(cfg.Core)
	if err != nil {
		return nil, err
	}
	l := &Launcher{cfg: cfg, core: c, log: cfg.Logger, launched: map[offer.TaskID]Placed{}, budgets: map[string]offer.Budget{},
		ledger: ledger{pending: map[offer.TaskID]struct{}{}, demands: map[offer.DemandID]int{}}}
	if l.log == nil {
		l.log = slog.New(slog.DiscardHandler)
	}
	l.revoked, l.takeover.loading = map[offer.TaskID]bool{}, cfg.Load != nil
	if cfg.Store != nil {
		l.durable = &durable{l: l, calls: map[uint64]*call{}}
	}
	return l, nil
}

// Run runs the Launcher as a framework until ctx ends, as framework.Run does. Roles default to the
// Launcher's. With Config.Store it runs as store.Serve does: an instance that is replaced stands by
// again. Requests that still wait when Run returns fail with ErrStopped.
func (l *Launcher) Run(ctx context.Context, cfg framework.Config) error {
	d := l.durable
	if d != nil {
		d.setStopped(false)
		defer d.setStopped(true)
	}
	if len(cfg.Roles) == 0 {
		cfg.Roles = slices.Clone(l.cfg.Core.Roles)
	}
	roles := l.cfg.Core.Roles
	if len(roles) == 0 {
		roles = []string{"*"}
	}
	for _, r := range roles {
		if !slices.Contains(cfg.Roles, r) && len(cfg.Roles) > 0 {
			return invalid("framework.Config.Roles %q: must have %q, a role of the launcher's", cfg.Roles, r)
		}
	}
	if d == nil {
		return framework.Run(ctx, cfg, l)
	}
	if cfg.FailoverTimeout == 0 {
		cfg.FailoverTimeout = framework.DefaultStandByFailoverTimeout // running tasks outlast a long restart
	}
	return store.Serve(ctx, l.cfg.Store, cfg, l, d.detach)
}

// Submit queues tasks and does not block. It stops at the first task that is refused, and returns
// an *offer.Refusal for it.
//
// With Config.Store the tasks are one request, all or none, and are not stored yet when Submit
// returns. Refusals that come later are only logged. [Launcher.Enqueue] waits for them.
func (l *Launcher) Submit(tasks ...Task) error {
	if l.durable != nil && len(tasks) > 0 {
		return l.post(Request{Tasks: tasks})
	}
	for _, t := range tasks {
		if len(t.After) > 0 {
			return fmt.Errorf("task %.60q has After: %w", t.Task.ID, ErrNoStore)
		}
		if err := l.ask(core.Submitted{Task: t}); err != nil {
			return err
		}
	}
	return nil
}

// SubmitGroup queues a group whose tasks start together, as Submit does.
func (l *Launcher) SubmitGroup(g Group) error {
	switch {
	case l.durable != nil:
		return l.post(Request{Groups: []Group{g}})
	case len(g.After) > 0:
		return fmt.Errorf("group %.60q has After: %w", g.ID, ErrNoStore)
	}
	return l.ask(core.SubmittedGroup{Group: g})
}

// Adopt takes over a task that an earlier process launched; call it from Config.Load. At is the
// Placed of its Launching outcome, and state the last one known. A member of a Group is adopted as a
// task of its own. A launcher with Config.Store adopts its tasks by itself, and refuses Adopt.
func (l *Launcher) Adopt(t Task, at Placed, state offer.State) error {
	if l.durable != nil {
		return invalid("Adopt is not allowed with Config.Store: stored tasks are adopted automatically")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.askLocked(core.Adopted{Task: t, At: at, State: state}); err != nil {
		return err
	}
	l.claim(at.Task)
	return nil
}

// Kill ends a task or a group for good, whether it waits or runs; an Ended outcome follows. A nil
// policy means the task's own. The kill is repeated until the task has ended, also after a master
// failover. With Config.Store it is [Launcher.Cancel] without waiting.
func (l *Launcher) Kill(id string, policy *offer.KillPolicy) error {
	if l.durable != nil {
		return l.post(Request{Cancel: id, Policy: policy})
	}
	return l.ask(core.Killed{ID: id, Policy: policy})
}

// Wipe destroys a task's persistent volumes and releases its reservations, once the task has ended
// and its slave offers them. A Wiped outcome follows, unless there were none; a scheduler that wraps
// a Launcher must forward OperationStatus for that. Until then the ID cannot be submitted with
// Volumes. Role is the task's; empty means the first configured one.
func (l *Launcher) Wipe(task offer.TaskID, role string) error {
	if l.durable != nil {
		return invalid("Wipe is not allowed with Config.Store, whose tasks have no persistent volumes")
	}
	return l.ask(core.Abandoned{Task: task, Role: role})
}

// Forgive resets the retry delay of the tasks with this Task.Backoff.
func (l *Launcher) Forgive(backoff string) error {
	return l.current().ask(core.Forgiven{Backoff: backoff})
}

// Waiting returns at most limit tasks that wait for a slave, the most urgent first, each with the
// reason. Like Explain and Considered it knows nothing on a stand-by instance.
func (l *Launcher) Waiting(limit int) []Waiting {
	l = l.current()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.core.Waiting(limit)
}

// Explain says why a task waits for a slave. It returns false if the task does not, or is unknown.
func (l *Launcher) Explain(task offer.TaskID) (Waiting, bool) {
	l = l.current()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.core.Explain(task)
}

// Considered returns what was offered to a set, or to a task without one, and why it was not used.
// It returns false if the set is unknown. It counts no rejections while the master plans for the
// set, which then gets no plain offers: use Explain.
func (l *Launcher) Considered(set string) (Considered, bool) {
	l = l.current()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.core.Considered(set)
}

// Session returns the Launcher's session; nil before its first subscription.
func (l *Launcher) Session() *framework.Session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.session
}

// revoke keeps an attempt from being launched whose Launching outcome is not persisted yet.
func (l *Launcher) revoke(attempt offer.TaskID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.revoked[attempt] = true
}

// attach switches to a session. The lock is held.
func (l *Launcher) attach(s *framework.Session) {
	if l.session != s {
		l.session, l.alarm = s, time.Time{} // the timer has ended with its session
		l.arming++
		l.sendBudgets()
	}
}

// ask steps the core with a user's event, and has what follows done on the handlers' goroutine.
func (l *Launcher) ask(ev core.Event) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.askLocked(ev)
}

func (l *Launcher) askLocked(ev core.Event) error {
	effects := l.step(ev, nil)
	if len(effects) > 0 {
		if r, is := effects[0].(core.Refused); is {
			l.todo = append(l.todo, effects[1:]...)
			l.rouse()
			return r.Refusal
		}
	}
	l.todo = append(l.todo, effects...)
	l.rouse()
	return nil
}

func (l *Launcher) step(ev core.Event, out []core.Effect) []core.Effect {
	return l.core.Step(l.now(), ev, out)
}

// now is the time for the core: that of the session, but it never goes back. Zero before there is a session.
func (l *Launcher) now() time.Time {
	if l.session == nil {
		return time.Time{}
	}
	now := l.session.Now()
	if now.Before(l.last) {
		l.ahead += l.last.Sub(now)
	}
	l.last = now
	return now.Add(l.ahead)
}

// rouse has the handlers' goroutine do what there is to do, at once or when it is due.
func (l *Launcher) rouse() {
	if l.session == nil || l.busy {
		return
	}
	at := l.core.Deadline()
	if b := &l.ledger; len(l.todo) > 0 || b.answered {
		at = l.now()
	} else if len(b.outcomes) > 0 && b.telling == 0 && (at.IsZero() || l.tellAt.Before(at)) {
		at = l.tellAt
	}
	if !at.IsZero() {
		l.arm(at)
	}
}

// arm sets the one timer, unless it will ring by then anyway.
func (l *Launcher) arm(at time.Time) {
	if !l.alarm.IsZero() {
		if !at.Before(l.alarm) {
			return
		}
		l.stop()
	}
	l.alarm = at
	l.arming++
	this := l.arming
	l.stop = l.session.After(max(at.Sub(l.now()), 0), func(ctx context.Context, s *framework.Session) error {
		l.mu.Lock()
		if this != l.arming {
			l.mu.Unlock()
			return nil
		}
		l.alarm = time.Time{}
		l.mu.Unlock()
		_, err := l.handle(ctx, s, core.Tick{})
		return err
	})
}

// handle steps the core and does what follows, until there is nothing or somebody must be waited for. It runs on the handlers' goroutine. Last is
// the number of the last outcome that had come up with the event.
func (l *Launcher) handle(ctx context.Context, s *framework.Session, ev core.Event) (last uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.attach(s)
	l.busy = true
	defer func() { l.busy = false; l.rouse() }()
	l.todo = l.step(ev, l.todo)
	l.work()
	last = l.ledger.last()
	for l.tell(ctx) {
		l.work()
	}
	return last, l.untold()
}

// work does what the core wants, or has it wait for the ledger.
func (l *Launcher) work() {
	for len(l.todo) > 0 {
		e := l.todo[0]
		l.todo[0] = nil
		l.todo = l.todo[1:]
		l.perform(e)
	}
	l.todo = nil
}
