package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A mixed is a real master, with instances of the kind "app-env" that may be of different builds.
type mixed struct {
	t    *testing.T
	ctx  context.Context
	node *meros.Node
}

func startMixed(t *testing.T) *mixed {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return &mixed{t, ctx, clustertest.Start(t, clustertest.Config{Slaves: -1}).Node(0)}
}

// join returns once a leader answers the new instance.
func join[S, T any](m *mixed, kind Kind[S, T]) (c *Controller[S, T], stop func()) {
	kind.Name = "app-env"
	c, err := New(kind, Config{})
	require.NoError(m.t, err)
	c.server.(*server).blockedAfter = time.Second
	env := service.Env{Framework: m.node.Framework(kind.Name), Store: store.InCluster()}
	env.Framework.StandBy = true
	ctx, cancel := context.WithCancel(m.ctx)
	ended := make(chan error)
	go func() { ended <- c.Serve(ctx, env) }()
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(m.t, <-ended)
	})
	m.t.Cleanup(stop)
	if _, err = c.List(m.ctx); !errors.Is(err, ErrUnreadable) {
		require.NoError(m.t, err)
	}
	return c, stop
}

func until[S, T any](m *mixed, c *Controller[S, T], name string, cond func(Object[S, T]) bool) (last Object[S, T]) {
	m.t.Helper()
	for o, err := range c.Watch(m.ctx, name) {
		require.NoError(m.t, err, "last: %+v", last)
		last = o
		if cond(o) {
			break
		}
	}
	return last
}

func (m *mixed) must(_ any, err error) {
	m.t.Helper()
	require.NoError(m.t, err)
}

func (m *mixed) awaitProblem(pattern string) {
	masters, err := meros.NewClient(m.node)
	require.NoError(m.t, err)
	defer masters.Close()
	testenv.Eventually(m.t, pattern, func() bool {
		var list json.RawMessage
		return masters.Do(m.ctx, "GET", "/problems", nil, &list) == nil && regexp.MustCompile(pattern).Match(list)
	})
}

func TestDeploy_OlderBuildYieldsAndKeepsFields(t *testing.T) {
	type narrow struct{ Size int }
	type wide struct {
		Size     int
		Password string
	}
	m := startMixed(t)
	old, _ := join(m, Kind[narrow, narrow]{Reconcile: func(o *Object[narrow, narrow], _ *Pass) error {
		o.Status = o.Spec
		return nil
	}})
	newer, stopNewer := join(m, Kind[wide, wide]{Reconcile: func(o *Object[wide, wide], _ *Pass) error {
		o.Status = o.Spec
		return nil
	}})
	stored := func(size int) string {
		until(m, old, "a", func(o Object[narrow, narrow]) bool { return o.Status.Size == size })
		reply, err := old.request(m.ctx, controllercore.Request{Verb: controllercore.Get, Name: "a"})
		require.NoError(t, err)
		return fmt.Sprintf("[%s,%s]", reply.Object.Spec, reply.Object.Status)
	}
	m.must(newer.Apply(m.ctx, "a", wide{1, "p"})) // the old leader would refuse it
	m.must(old.ApplyIf(m.ctx, "a", 1, narrow{2}))
	require.JSONEq(t, `[{"Size":2,"Password":"p"},{"Size":2,"Password":"p"}]`, stored(2))

	stopNewer()
	m.must(old.ApplyIf(m.ctx, "a", 2, narrow{2})) // equal, so the generation stays
	m.must(old.ApplyIf(m.ctx, "a", 2, narrow{3}))
	require.JSONEq(t, `[{"Size":3,"Password":"p"},{"Size":3,"Password":"p"}]`, stored(3))
	m.must(old.Apply(m.ctx, "a", narrow{4}))
	require.JSONEq(t, `[{"Size":4},{"Size":4,"Password":"p"}]`, stored(4))
}

// blockingKind copies its spec to its status. Until release, 1 blocks a pass and -1 Validate.
func blockingKind(t *testing.T) (kind Kind[int, int], blocked *atomic.Int32, release func()) {
	released, release := context.WithCancel(context.Background())
	t.Cleanup(release)
	blocked = new(atomic.Int32)
	blockIf := func(must bool) {
		if must && released.Err() == nil {
			blocked.Add(1)
			<-released.Done()
		}
	}
	kind.Validate = func(_, spec *int) error {
		blockIf(*spec == -1)
		return nil
	}
	kind.Reconcile = func(o *Object[int, int], _ *Pass) error {
		blockIf(o.Spec == 1)
		o.Status = o.Spec
		return nil
	}
	return kind, blocked, release
}

func hasStatus(n int) func(Object[int, int]) bool {
	return func(o Object[int, int]) bool { return o.Status == n && o.Error == "" }
}

func TestBlocked_StandbySkipsTheObjectUntilItsPassReturns(t *testing.T) {
	testenv.Integration(t)
	m := startMixed(t)
	kind, blocked, release := blockingKind(t)
	first, _ := join(m, kind)
	join(m, kind)
	m.must(first.Apply(m.ctx, "stuck", 1))
	m.must(first.Apply(m.ctx, "other", 2))
	until(m, first, "other", hasStatus(2))
	m.awaitProblem("is skipped, because its pass has blocked in .*blockingKind")
	m.awaitProblem("has a standby that is blocked")
	require.EqualValues(t, 1, blocked.Load())
	release()
	until(m, first, "stuck", hasStatus(1))
}

func TestBlocked_SoleInstanceReadsDeletesAndStops(t *testing.T) {
	testenv.Integration(t) // slow
	m := startMixed(t)
	kind, blocked, _ := blockingKind(t)
	c, stop := join(m, kind)
	m.must(c.Apply(m.ctx, "other", 2))
	m.must(c.Apply(m.ctx, "stuck", 1))
	o := until(m, c, "stuck", func(o Object[int, int]) bool { return o.Error != "" })
	require.Regexp(t, `has blocked.*\n.*blockingKind.* at .*deploy_test.go:\d+\n`, o.Error)
	require.NoError(t, c.Delete(m.ctx, "other", DeleteOptions{Force: true}))
	testenv.Eventually(t, "it is gone", func() bool {
		_, err := c.Get(m.ctx, "other")
		return errors.Is(err, ErrNotFound)
	})
	m.awaitProblem("reconciles nothing")
	stop()

	c, _ = join(m, kind)
	m.must(c.Apply(m.ctx, "stuck", 3))
	until(m, c, "stuck", hasStatus(3))
	require.EqualValues(t, 1, blocked.Load())
}

func TestBlocked_ValidateIsRefusedOnce(t *testing.T) {
	testenv.Integration(t) // slow
	m := startMixed(t)
	kind, blocked, _ := blockingKind(t)
	join(m, kind)
	standby, _ := join(m, kind)
	_, err := standby.Apply(m.ctx, "a", -1)
	require.ErrorContains(t, err, "has not returned after 1s")
	m.must(standby.Apply(m.ctx, "a", 2))
	require.EqualValues(t, 1, blocked.Load())
}

func TestSlowPasses_AreAProblem(t *testing.T) {
	testenv.Integration(t)
	m := startMixed(t)
	c, _ := join(m, Kind[int, int]{Reconcile: func(_ *Object[int, int], p *Pass) error {
		time.Sleep(200 * time.Millisecond)
		p.Wake(p.Now())
		return nil
	}})
	m.must(c.Apply(m.ctx, "a", 1))
	m.awaitProblem("controller-slow")
}

func TestLead_RunsOnTheLeaderAndIsRestarted(t *testing.T) {
	m := startMixed(t)
	var calls atomic.Int32
	kind := Kind[int, int]{Inputs: []Input{load}}
	kind.Reconcile = func(o *Object[int, int], p *Pass) error {
		o.Status, _, _ = load.Get(p)
		return nil
	}
	kind.Lead = func(ctx context.Context, c *Controller[int, int]) error {
		n := calls.Add(1)
		if n == 1 {
			panic("no queue")
		}
		for o, err := range c.Watch(ctx, "") {
			if err = cmp.Or(err, load.Set(ctx, c, o.Name, int(n))); err != nil {
				return err
			}
		}
		return nil
	}
	_, stop := join(m, kind)
	standby, _ := join(m, kind)
	m.must(standby.Apply(m.ctx, "a", 0))
	m.awaitProblem("Lead function that failed: panic: no queue")
	until(m, standby, "a", hasStatus(2))
	stop()
	until(m, standby, "a", hasStatus(3))
}

// A balancer must be able to tell that another replica would accept the spec.
func TestDeploy_OtherVersionMayBeRetried(t *testing.T) {
	m := startMixed(t)
	newer, _ := join(m, Kind[int, int]{Version: 1, Reconcile: doNothing[int]})
	old, _ := join(m, Kind[int, int]{Reconcile: doNothing[int]})

	_, err := old.Apply(m.ctx, "a", 1)
	require.ErrorContains(t, err, "the spec has version 0")
	require.Equal(t, http.StatusServiceUnavailable, HTTPStatus(err))
	m.must(newer.ApplyIf(m.ctx, "a", 0, 1))

	_, err = old.ApplyIf(m.ctx, "a", 1, 2)
	require.Equal(t, http.StatusServiceUnavailable, HTTPStatus(err))
	_, err = old.Get(m.ctx, "a")
	require.Equal(t, http.StatusServiceUnavailable, HTTPStatus(err))
	err = watchUntilError(m, old, func(o Object[int, int]) { require.Fail(t, "the old build has misread an object", "%+v", o) })
	require.ErrorContains(t, err, `app-env "a": decode the stored object of version 1`)
	require.Equal(t, http.StatusServiceUnavailable, HTTPStatus(err))
	require.NoError(t, old.Delete(m.ctx, "a", DeleteOptions{}))
}
