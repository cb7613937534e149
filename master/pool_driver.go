package master

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

const (
	// providerTimeout bounds one call of a provider, and the last use of a slave.
	providerTimeout = 2 * time.Minute
	// idleSurveyEvery is how often a master with providers and no pool looks for slaves that a pool has left.
	idleSurveyEvery = 30 * time.Second
	// maxPoolOperations bounds the pools' operator calls in flight. The core repeats the others.
	maxPoolOperations = 64
)

// A poolDriver does the I/O of one epoch's pools. Its methods run on one goroutine.
type poolDriver struct {
	ep    *epoch
	ctx   context.Context // ends with the core
	core  poolStateMachine
	calls goexit.Group
	// failed is a write with an unknown outcome. The core is ahead of the registry then, and is replaced.
	failed     error
	events     chan poolcore.Event
	operations chan struct{}
	surveyAt   time.Time
	since      map[[2]string]time.Time // of problems, by code and pool
}

type poolCall struct {
	do     func(*poolDriver) error
	answer chan error // buffered
}

// A surveyRequest waits for the loop's goroutine.
type surveyRequest struct {
	horizon time.Duration
	known   map[offer.SlaveID]bool
	answer  chan *mastercore.Survey // buffered
}

// answerSurveyRequest runs on the loop. Surveys get at most a twentieth of its time.
func (ep *epoch) answerSurveyRequest() {
	if q, _ := ep.surveyRequest.Swap((*surveyRequest)(nil)).(*surveyRequest); q != nil {
		began := time.Now()
		survey := ep.core.Survey(q.horizon, q.known)
		ep.surveyPause.Store(int64(20 * time.Since(began)))
		q.answer <- survey
	}
}

// leadPools runs the pools until ctx ends with the epoch.
func (ep *epoch) leadPools(ctx context.Context) {
	defer ep.m.pools.problems.Store([]mastercore.Problem(nil))
	defer ep.m.pools.scaledToZero.Store(false)
	for ctx.Err() == nil {
		err := ep.drivePools(ctx)
		if ctx.Err() != nil {
			return
		}
		ep.log.Warn("the pools have stopped; they start again from the registry", "err", err)
		select {
		case <-ctx.Done():
		case call := <-ep.poolCalls:
			call.answer <- err
		case <-time.After(5 * poolcore.SurveyEvery):
		}
		// A write that is still in flight is applied before this one.
		for ctx.Err() == nil && ep.commit(ctx, &registry.Confirm{}) != nil {
			select {
			case <-ctx.Done():
			case <-time.After(poolcore.SurveyEvery):
			}
		}
	}
}

func (ep *epoch) drivePools(ctx context.Context) error {
	cfg := poolcore.Config{Cluster: ep.cluster, Reign: ep.term.Reign(), Items: ep.m.items.Current(), Allocation: ep.m.cfg.Allocation}
	_, _ = rand.Read(cfg.Seed[:]) // never fails, see its documentation
	core, err := poolcore.New(time.Now(), cfg)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	d := &poolDriver{ep: ep, ctx: ctx, core: core, events: make(chan poolcore.Event), operations: make(chan struct{}, maxPoolOperations)}
	d.calls.Exited = ep.m.wg.Exited
	defer d.calls.Wait()
	defer cancel()
	if core.Pools() > 0 || len(ep.m.cfg.Providers) > 0 {
		d.surveyAt = time.Now()
	}
	for d.failed == nil {
		var due <-chan time.Time
		if !d.surveyAt.IsZero() {
			due = time.After(time.Until(d.surveyAt))
		}
		select {
		case <-ctx.Done():
			return nil
		case call := <-ep.poolCalls:
			call.answer <- call.do(d)
		case ev := <-d.events:
			d.perform(core.Step(time.Now(), ev))
		case <-due:
			if err := d.survey(); err != nil {
				return err
			}
		}
	}
	return d.failed
}

// survey shows the core the cluster as it is now.
func (d *poolDriver) survey() error {
	if d.ep.m.items.Current().OnHold() { // without surveys the core lists, makes and deletes nothing
		d.surveyAt = time.Now().Add(poolcore.SurveyEvery)
		return nil
	}
	began, join := time.Now(), d.ep.m.poolJoin(d.ctx)
	q := &surveyRequest{d.core.Horizon(), d.core.Slaves(), make(chan *mastercore.Survey, 1)}
	d.ep.surveyRequest.Store(q)
	d.ep.loop.Complete(mastercore.Tick{})
	select {
	case survey := <-q.answer:
		d.perform(d.core.Step(time.Now(), poolcore.Surveyed{Survey: survey, Join: join}))
	case <-d.ctx.Done():
		return d.ep.m.notLeading()
	}
	switch {
	case d.core.Pools() > 0:
		d.surveyAt = began.Add(max(poolcore.SurveyEvery, time.Duration(d.ep.surveyPause.Load()), 2*time.Since(began)))
	case len(d.ep.m.cfg.Providers) > 0:
		d.surveyAt = began.Add(idleSurveyEvery)
	default:
		d.surveyAt = time.Time{}
	}
	return d.failed
}

// change carries out an operator's change.
func (d *poolDriver) change(effects []poolcore.Effect, refusal error) error {
	if refusal != nil {
		return refusal
	}
	d.perform(effects)
	d.surveyAt = time.Now().Add(poolcore.SurveyEvery / 10)
	return d.failed
}

func (d *poolDriver) perform(effects []poolcore.Effect) {
	m := d.ep.m
	for _, e := range effects {
		switch e := e.(type) {
		case poolcore.Save:
			if d.failed = d.save(e); d.failed != nil {
				return
			}
		case poolcore.List:
			d.call(e.Provider, func(ctx context.Context, p pool.Provider) poolcore.Event {
				machines, err := p.List(ctx, e.Scope)
				return poolcore.Listed{Pool: e.Scope.Pool, Machines: machines, Err: err}
			})
		case poolcore.Create:
			e.Request.JoinToken = m.credentials.PoolJoinToken(e)
			d.call(e.Provider, func(ctx context.Context, p pool.Provider) poolcore.Event {
				machine, err := p.Create(ctx, e.Request)
				return poolcore.Created{Pool: e.Request.Pool, Key: e.Request.Key, Machine: machine, Err: err}
			})
		case poolcore.Delete:
			d.call(e.Provider, func(ctx context.Context, p pool.Provider) poolcore.Event {
				return poolcore.Deleted{Pool: e.Scope.Pool, Key: e.Machine.Key, Err: p.Delete(ctx, e.Scope, e.Machine)}
			})
		case poolcore.Release:
			d.begin(func(ctx context.Context) poolcore.Event {
				if err := m.keepHistory(ctx, e.Slave); err != nil && d.ctx.Err() == nil {
					d.ep.log.Warn("failed to keep a slave's history; it is removed all the same", "slave", e.Slave, "err", err)
				}
				return poolcore.Released{Pool: e.Pool, Key: e.Key}
			})
		case poolcore.Operate:
			select {
			case d.operations <- struct{}{}:
				d.ep.operate(d.ctx, "", e.Call, func(error) { <-d.operations })
			default:
			}
		case poolcore.Supply:
			d.ep.loop.Complete(e.Event)
		case poolcore.Note:
			d.ep.log.Info(e.Event, "pool", e.Pool, "machine", e.Key, "text", e.Text)
		}
	}
	d.publishProblems()
}

// save commits in this epoch only, which fences a deposed leader. Tokens come first: one that is left
// over expires, but a machine without one could not join.
func (d *poolDriver) save(s poolcore.Save) error {
	var batch []registry.ItemChange
	size := 0
	flush := func() error {
		changes := batch
		batch, size = nil, 0
		return d.ep.commit(d.ctx, &registry.ChangeItems{Changes: changes})
	}
	for _, c := range slices.Concat(d.ep.m.credentials.PoolTokenChanges(s.Tokens), s.Changes) {
		n := items.Size(c)
		if len(batch) == registry.MaxItemChanges || size+n > items.MaxWrite {
			if err := flush(); err != nil {
				return err
			}
		}
		batch, size = append(batch, c), size+n
	}
	return flush()
}

// begin runs a call in the background, and hands its result to the core.
func (d *poolDriver) begin(call func(context.Context) poolcore.Event) {
	d.calls.Go(func() {
		ctx, cancel := context.WithTimeout(d.ctx, providerTimeout)
		defer cancel()
		select {
		case d.events <- call(ctx):
		case <-d.ctx.Done():
		}
	})
}

func (d *poolDriver) call(name string, call func(context.Context, pool.Provider) poolcore.Event) {
	p, err := d.ep.m.provider(name)
	if err != nil {
		p = missingProvider{err}
	}
	d.begin(func(ctx context.Context) poolcore.Event { return call(ctx, p) })
}

// A missingProvider stands for one that another master had, and fails every call.
type missingProvider struct{ err error }

func (p missingProvider) List(context.Context, pool.Scope) ([]pool.Machine, error) { return nil, p.err }

func (p missingProvider) Create(context.Context, pool.Request) (pool.Machine, error) {
	return pool.Machine{}, p.err
}

func (p missingProvider) Delete(context.Context, pool.Scope, pool.Machine) error { return p.err }

func (d *poolDriver) publishProblems() {
	var list []mastercore.Problem
	since := map[[2]string]time.Time{}
	for _, p := range d.core.Problems() {
		key := [2]string{p.Code, p.Subject}
		p.Since = cmp.Or(p.Since, d.since[key], time.Now())
		since[key], list = p.Since, append(list, mastercore.Problem{Problem: p})
	}
	d.since = since
	d.ep.m.pools.problems.Store(list)
	d.ep.m.pools.scaledToZero.Store(d.core.ScaledToZero())
}
