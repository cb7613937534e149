package launcher

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// Limits of a launcher with a store.
const (
	// MaxRequestTasks is how many tasks and groups one request may submit.
	MaxRequestTasks = 1000
	// MaxRequestBytes bounds their encoded size together. Task.Data counts 4 bytes for every 3.
	MaxRequestBytes = 2 << 20
	// MaxDependencies is how many IDs Task.After or Group.After may list.
	MaxDependencies = 1000
)

// Errors of a launcher with a store, for errors.Is. A full store is reported as store.ErrFull, and
// an invalid task as an *offer.Refusal.
var (
	// ErrIDReused means that an ID was submitted before with other content.
	ErrIDReused = errors.New("the ID is in use for other content")
	// ErrUnknownTask means that an ID was never submitted, or that its record has expired.
	ErrUnknownTask = errors.New("no such task")
	// ErrCycle means that tasks depend on each other in a cycle.
	ErrCycle = errors.New("dependency cycle")
	// ErrOutcomeUnknown means that a request was interrupted for so long that its task may have
	// run and expired meanwhile. The launcher does not submit it again.
	ErrOutcomeUnknown = errors.New("the task may have run already")
	// ErrStopped means that Run has returned. The request may have been carried out.
	ErrStopped = errors.New("launcher: stopped; repeat the request on another instance")
	// ErrNoStore means that the call needs Config.Store.
	ErrNoStore = errors.New("launcher: this needs Config.Store; set it to store.InCluster(), for example")
)

// A Request is one call to a launcher with a store; see [Launcher.Send]. Tasks and Groups are
// submitted first, all or none. At most one of Wait, Lookup, Cancel, Forget and Resume may be set.
type Request struct {
	// Tasks and Groups may depend on each other, in any order, and on earlier submissions. The
	// launcher keeps them, so do not change them afterwards.
	Tasks  []Task
	Groups []Group
	// Wait is the ID of a task or a group. The request is answered with its Result when it has ended.
	Wait string
	// Lookup is like Wait, but is answered at once.
	Lookup string
	// Cancel is the ID of a task or a group to kill, with Policy if that is not nil.
	Cancel string
	Policy *offer.KillPolicy
	// Forget is the ID of an ended task or group whose record is to be deleted.
	Forget string
	// Resume lifts Config.Paused.
	Resume bool
}

// A Result says how a task or a group has ended.
type Result struct {
	ID string
	// Done is false only for a lookup of something that has not ended. State is then TASK_RUNNING or,
	// until it runs, TASK_STAGING.
	Done bool
	// State, Reason, Message, Data and Exit are those of the last attempt's final status. A task whose
	// dependency has failed is TASK_DROPPED, and a cancelled one TASK_KILLED. A group has
	// TASK_FINISHED or the state of the member that failed. Do not change Data: it is shared.
	State   offer.State
	Reason  offer.Reason
	Message string
	Data    []byte
	Exit    *offer.Exit
	// Attempts is the number of the last attempt; 0 if the task was never launched.
	Attempts int
	// Slave and Hostname say where the last attempt ran.
	Slave    offer.SlaveID
	Hostname string
	// Submitted and Ended are by the clock of the instance that led at the time.
	Submitted, Ended time.Time
	// Members has the result of each task of a group.
	Members []Result
}

// Err returns nil if the task has finished successfully, and otherwise says how it ended.
func (r Result) Err() error {
	switch {
	case !r.Done:
		return fmt.Errorf("task %q has not ended", r.ID)
	case r.State == offer.Finished:
		return nil
	case r.Message == "":
		return fmt.Errorf("task %q ended as %v", r.ID, r.State)
	}
	return fmt.Errorf("task %q ended as %v: %s", r.ID, r.State, r.Message)
}

// Enqueue submits tasks, all or none, and returns when they are stored. Submitting an ID again with
// the same content does nothing, so a call that failed can be repeated on any instance.
//
// Enqueue, Do, Wait, Lookup, Cancel and Forget need Config.Store. They work on every instance, also
// before Run, and wait through a failover. If ctx ends first, the request may still be carried out.
// Handlers must use [Launcher.Send] instead.
func (l *Launcher) Enqueue(ctx context.Context, tasks ...Task) error {
	_, err := l.Call(ctx, Request{Tasks: tasks})
	return err
}

// Do submits a task and waits for its result. It takes one commit less than Enqueue and Wait. The
// error is about the call; see [Result.Err] for the task. The task keeps running if ctx ends.
func (l *Launcher) Do(ctx context.Context, t Task) (Result, error) {
	return l.Call(ctx, Request{Tasks: []Task{t}, Wait: string(t.Task.ID)})
}

// Wait returns the result of a task or a group once it has ended and the result is stored.
func (l *Launcher) Wait(ctx context.Context, id string) (Result, error) {
	return l.Call(ctx, Request{Wait: id})
}

// Lookup returns the present state of a task or a group.
func (l *Launcher) Lookup(ctx context.Context, id string) (Result, error) {
	return l.Call(ctx, Request{Lookup: id})
}

// Cancel kills a task or a group, and returns when the cancellation is stored. It does nothing to
// one that has ended. Waiters get the result when the task has ended, or after a second if its slave
// does not confirm the kill and it has no lease. It is then killed when the slave returns.
func (l *Launcher) Cancel(ctx context.Context, id string) error {
	_, err := l.Call(ctx, Request{Cancel: id})
	return err
}

// Forget deletes the record of an ended task or group before it expires. Its ID can then run again.
func (l *Launcher) Forget(ctx context.Context, id string) error {
	_, err := l.Call(ctx, Request{Forget: id})
	return err
}

// Call sends any request and waits for its answer, as [Launcher.Enqueue] does.
func (l *Launcher) Call(ctx context.Context, r Request) (Result, error) {
	if ctx.Err() != nil {
		return Result{}, context.Cause(ctx)
	}
	var result Result
	answer := make(chan error, 1)
	stop := l.Send(r, func(r Result, err error) {
		result = r
		answer <- err
	})
	select {
	case err := <-answer:
		return result, err
	case <-ctx.Done():
		stop()
		return Result{}, context.Cause(ctx)
	}
}

// Send is [Launcher.Call] without blocking, for handlers and simulated clusters. It calls done once,
// at once or later and on any goroutine; done must not block. Stop gives up waiting. The requests
// of one Launcher are carried out in order.
func (l *Launcher) Send(r Request, done func(Result, error)) (stop func()) {
	stop, err := l.send(r, done)
	if err != nil {
		done(Result{}, err)
		return func() {}
	}
	return stop
}

func (l *Launcher) send(r Request, done func(Result, error)) (stop func(), err error) {
	if l.durable == nil {
		return nil, ErrNoStore
	}
	specs := make([]spec, 0, len(r.Tasks)+len(r.Groups))
	for _, t := range r.Tasks {
		specs = append(specs, spec{Task: &t})
	}
	for _, g := range r.Groups {
		specs = append(specs, spec{Group: &g})
	}
	c := &call{action: action{Wait: r.Wait, Lookup: r.Lookup, Cancel: r.Cancel, Policy: r.Policy, Forget: r.Forget, Resume: r.Resume}, done: done}
	if err := c.prepare(specs, l.cfg.Core, &l.durable.encoder); err != nil {
		return nil, err
	}
	return l.durable.add(c)
}

// post sends a request whose answer nobody waits for. Later errors are logged.
func (l *Launcher) post(r Request) error {
	_, err := l.send(r, func(_ Result, err error) {
		if err != nil && !errors.Is(err, ErrStopped) && (r.Cancel == "" || !errors.Is(err, ErrUnknownTask)) {
			l.log.Error("a submission or a kill was refused", "err", err)
		}
	})
	return err
}

// action is the part of a Request that follows the submission.
type action struct {
	Wait, Lookup, Cancel, Forget string
	Policy                       *offer.KillPolicy
	Resume                       bool
}

// An item is a valid spec with its encoding.
type item struct {
	spec
	raw, hash []byte
}

// A call is a request on its way. Calls of other instances are calls on the leader, too.
type call struct {
	action
	items []item // dependencies first
	done  func(Result, error)

	number   uint64
	sent     time.Time     // when it first went to a leader; zero: never
	age      time.Duration // if it is sent again: the time since then
	waitsFor *job
	over     bool
}

func invalid(format string, args ...any) error {
	return offer.Refuse(offer.ReasonInvalidField, "launcher: "+fmt.Sprintf(format, args...))
}

// prepare validates a call and fills in its items.
func (c *call) prepare(specs []spec, cfg core.Config, enc *encoder) error {
	if len(specs) > MaxRequestTasks {
		return invalid("a request has %d tasks and groups (allowed: at most %d): submit them in parts, dependencies first", len(specs), MaxRequestTasks)
	}
	bytes := 0
	for _, s := range specs {
		if err := s.validate(cfg); err != nil {
			return err
		}
		raw, err := enc.append(make([]byte, 0, 384), reflect.ValueOf(s.redacted()))
		if err != nil {
			return invalid("%v", err)
		}
		if bytes += len(raw); bytes > MaxRequestBytes {
			return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("launcher: a request has more than %d bytes at task %q: "+
				"submit it in parts, and pass large inputs as files", MaxRequestBytes, s.id()))
		}
		sum := sha256.Sum256(raw)
		c.items = append(c.items, item{s, raw, sum[:15]})
	}
	ids := 0
	if c.Resume {
		ids++
	}
	for _, id := range [...]string{c.Wait, c.Lookup, c.Cancel, c.Forget} {
		if id == "" {
			continue
		}
		if ids++; len(id) > core.MaxTaskID || !utf8.ValidString(id) {
			return invalid("id %.40q: must be UTF-8 of at most %d bytes", id, core.MaxTaskID)
		}
	}
	if ids > 1 || ids == 0 && len(specs) == 0 {
		return invalid("a request names %d IDs and no more than one is allowed; it needs one, or else a task or a group", ids)
	}
	return c.sort()
}

func (s spec) validate(cfg core.Config) error {
	var err error
	if s.Task != nil {
		err = s.Task.Validate(cfg)
	} else {
		err = s.Group.Validate(cfg)
	}
	switch {
	case err != nil:
		return err
	case len(s.after()) > MaxDependencies:
		return invalid("task %q: After has %d IDs (allowed: at most %d)", s.id(), len(s.after()), MaxDependencies)
	case s.Task != nil && len(s.Task.Volumes) > 0:
		return invalid("task %q: Volumes must be empty with Config.Store; use Config.Load for tasks with persistent volumes", s.id())
	}
	return nil
}

// sort puts each item behind its dependencies, by a depth-first search that also finds cycles.
func (c *call) sort() error {
	if len(c.items) == 0 || len(c.items) == 1 && len(c.items[0].after()) == 0 && c.items[0].Group == nil {
		return nil
	}
	index, seen := make(map[string]int, len(c.items)), map[string]bool{}
	for i, it := range c.items {
		index[it.id()] = i
		for _, id := range it.ids() {
			if seen[id] {
				return invalid("id %q: must not repeat in a request", id)
			}
			seen[id] = true
		}
	}
	sorted, placed := make([]item, 0, len(c.items)), make([]bool, len(c.items))
	var path []string
	var visit func(id string) error
	visit = func(id string) error {
		i, here := index[id]
		if !here || placed[i] {
			return nil
		}
		if at := slices.Index(path, id); at >= 0 {
			return fmt.Errorf("launcher: %w: %.2000s; remove one of these from After", ErrCycle, strings.Join(append(path[at:], id), " -> "))
		}
		path = append(path, id)
		for _, dep := range c.items[i].after() {
			if err := visit(dep); err != nil {
				return err
			}
		}
		path, placed[i], sorted = path[:len(path)-1], true, append(sorted, c.items[i])
		return nil
	}
	for _, it := range c.items {
		if err := visit(it.id()); err != nil {
			return err
		}
	}
	c.items = sorted
	return nil
}

// ids returns the spec's ID and those of its members.
func (s spec) ids() []string {
	ids := []string{s.id()}
	for i := 0; s.Group != nil && i < s.size(); i++ {
		ids = append(ids, string(s.member(i).Task.ID))
	}
	return ids
}
