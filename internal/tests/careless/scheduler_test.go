//go:build integration

package careless

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/host/sessioncalls"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type session = *framework.Session

// A scheduler launches six tasks, two on each offer, from one slice.
type scheduler struct {
	h        *host
	tasks    []offer.Task
	launched int
	finished atomic.Int32
}

func (c *scheduler) Subscribed(context.Context, session) error {
	c.h.at("framework.Scheduler.Subscribed")
	return nil
}

func (c *scheduler) Offers(_ context.Context, s session, offers []offer.Offer) error {
	for _, o := range offers {
		ids := []offer.OfferID{o.ID}
		switch c.launched += 2; {
		case c.launched <= 6:
			c.tasks = append(c.tasks[:0], newTask(fmt.Sprint("a", c.launched)), newTask(fmt.Sprint("b", c.launched)))
			c.h.callInside(s.Launch, o, c.tasks)
		case c.launched == 8:
			long := newTask("long")
			long.Budget = offer.Budget{Name: "long", MinRunning: 1}
			reserved, _ := small().Reserve(resource.Reservation{Type: resource.Dynamic, Role: "a"})
			c.h.callInside(s.Accept, ids, []offer.Operation{offer.Launch(long), {ID: "r", Kind: offer.OperationReserve, Resources: reserved}})
		case c.launched == 10:
			c.h.callInside(s.Decline, ids)
		}
	}
	c.h.at("framework.Scheduler.Offers", offers)
	return nil
}

func (c *scheduler) Status(_ context.Context, s session, st offer.Status) error {
	if st.State == offer.Finished {
		c.finished.Add(1)
	}
	c.h.callInside(s.Acknowledge, st)
	c.h.at("framework.Scheduler.Status", st)
	return framework.ErrHeld
}

func (c *scheduler) OperationStatus(_ context.Context, _ session, st offer.OperationStatus) error {
	c.h.at("framework.OperationReceiver.OperationStatus", st)
	return nil
}

func (c *scheduler) DemandStatuses(_ context.Context, _ session, list []offer.DemandStatus) {
	c.h.at("framework.DemandReceiver.DemandStatuses", list)
}

func (c *scheduler) Rescinded(_ context.Context, _ session, ids []offer.OfferID) {
	c.h.at("framework.Rescinder.Rescinded", ids)
}

func (c *scheduler) Draining(_ context.Context, _ session, notice offer.DrainNotice) {
	c.h.at("framework.DrainReceiver.Draining", notice)
}

func (c *scheduler) Failed(_ context.Context, _ session, _ offer.SlaveID, _ offer.ExecutorID, exit *offer.Exit) {
	c.h.at("framework.FailureReceiver.Failed", exit)
}

func (c *scheduler) Disconnected(context.Context, session) {
	c.h.at("framework.Disconnecter.Disconnected")
}

func changes() []store.Change { return []store.Change{{Key: "key", Value: payload()}} }

func (h *host) handler(name string) func(context.Context, session) error {
	return func(context.Context, session) error {
		h.at(name)
		return nil
	}
}

func (h *host) startSession(cfg framework.Config, c framework.Scheduler) session {
	s := h.call(framework.New, cfg, c).(session)
	h.onReentry(func() {
		s.Master()
		s.OnHold()
		s.After(time.Hour, nil)()
		sessioncalls.Of(s).ListStore("", false, func([]store.Entry, offer.Reason) {})
		_ = s.SetProblems("host", nil)
		_ = s.Reconcile()
	})
	h.run(s.Run)
	return s
}

func playScheduler(h *host) {
	m, machine := h.startCluster()
	c := &scheduler{h: h}
	s := h.startSession(h.frameworkConfig(), c)
	h.until("six tasks", func() bool { return c.finished.Load() >= 6 })
	h.await("framework.OperationReceiver.OperationStatus")
	h.pass(blockTime + 3*offer.DefaultRefuse) // until it holds an offer

	h.call(s.Declare, []offer.Demand{{ID: "huge", Units: []offer.Unit{{Resources: resource.Must("cpus:100"), Count: 1}}}})
	h.await("framework.DemandReceiver.DemandStatuses")
	h.call(s.Withdraw, []offer.DemandID{"huge"})
	h.call(s.Message, machine.ID(), "executor", payload())
	h.call(s.Reconcile, []framework.TaskRef{{Task: "long"}})
	h.call(s.Request, "a", []resource.Quantities{oneCPU()})
	h.call(s.SetProblems, "host", []offer.Problem{{Message: "none"}})
	h.call(s.JoinRoles, []string{"b"}, []string{"b"})
	h.call(s.UpdateFramework, h.frameworkConfig())
	h.call(s.Suppress, []string{"a"})
	h.call(s.Revive, []string{"a"})
	h.call(s.AnnounceResume, []string{"a"}, []string{"b"})

	_ = m.Drain(h.ctx, machine.ID(), offer.Drain{})
	h.await("framework.DrainReceiver.Draining")
	h.network.Reset("client", "master")
	h.await("framework.Disconnecter.Disconnected")
}

// An instance is one of two that stand by for each other.
type instance struct {
	framework.Funcs
	h *host
}

func (i instance) Started(context.Context, session) { i.h.at("framework.InstanceReceiver.Started") }

func (i instance) InstanceMessage(_ context.Context, _ session, _ framework.Instance, data []byte) {
	i.h.at("framework.InstanceReceiver.InstanceMessage", data)
}

func playInstances(h *host) {
	h.startCluster()
	start := func() session {
		cfg := h.frameworkConfig()
		cfg.StandBy = true
		return h.startSession(cfg, instance{framework.Funcs{OnSubscribed: h.handler("framework.Funcs.OnSubscribed")}, h})
	}
	s := start()
	h.await("framework.Funcs.OnSubscribed")
	standby := start()
	h.pass(time.Second)
	h.call(standby.MessageInstance, framework.LeadingInstance, payload())

	const of = "framework.Session."
	s.After(0, h.handler(of+"After"))
	s.AfterResume(h.handler(of + "AfterResume"))
	_ = s.AfterReconcile(func(ctx context.Context, s session, _ bool) error { return h.handler(of+"AfterReconcile")(ctx, s) })
	inMemory, inCluster := store.Memory(), store.InCluster() // their callbacks are handlers
	store.Bind(inMemory, s)
	store.Bind(inCluster, s)
	inMemory.List("", func([]store.Entry, error) { h.at("store.Memory.List") })
	inCluster.Commit(changes(), func(uint64, error) { h.at("store.InCluster.Commit") })
	inCluster.List("", func(list []store.Entry, _ error) { h.at("store.InCluster.List", list) })
	h.call(s.ListVolumes, offer.VolumeQuery{Roles: []string{"a"}}, func(list offer.VolumeList, _ error) { h.at(of+"ListVolumes", list) })
	h.call(s.WatchSlaves, func([]offer.ListedSlave, error) { h.at(of + "WatchSlaves") }) // its comment says that the list is shared
	h.await(of + "AfterReconcile")
	h.await(of + "WatchSlaves")
}

func playFuncs(h *host) {
	h.startCluster()
	launched := false
	h.startSession(h.frameworkConfig(), framework.Funcs{
		OnOffers: func(_ context.Context, s session, offers []offer.Offer) (err error) {
			if !launched {
				launched = true
				err = s.Launch(offers[0], newTask("a"))
			}
			h.at("framework.Funcs.OnOffers", offers)
			return err
		},
		OnStatus: func(_ context.Context, _ session, st offer.Status) error {
			return h.done("framework.Funcs.OnStatus", st)
		},
	})
	h.await("framework.Funcs.OnStatus")
}

type detector struct{ h *host }

func (d detector) Detect(ctx context.Context, previous election.Peer) (election.Peer, error) {
	if previous.Address != "" {
		<-ctx.Done()
	}
	d.h.at("election.Detector.Detect")
	return election.Peer{Address: masterAddress}, ctx.Err()
}

func playConnection(h *host) {
	h.startMaster()
	cfg := h.frameworkConfig()
	cfg.Detector = detector{h}
	cfg.Network = network{h, "framework"}
	s := h.startSession(cfg, framework.Funcs{})
	h.until("the subscription", func() bool { return s.ID() != "" })
}

// The same scheduler must do as well in the simulator, whose nodes share its memory.
func playSimulator(h *host) {
	for seed := range uint64(4) {
		cluster := h.call(frameworktest.New, h.T, frameworktest.Config{Seed: seed + 1, Resources: resource.Must("cpus:4;mem:4096")}).(*frameworktest.Cluster)
		c := &scheduler{h: h}
		h.call(cluster.Start, h.frameworkConfig(), c)
		cluster.Until(time.Minute, func() bool { return c.finished.Load() >= 6 })
	}
	clear(h.callbacks) // they run on the test's goroutine, where t.Fatal belongs
}

// A blocked handler is logged and listed while it lasts, and the session goes on.
func TestBlockedHandler(t *testing.T) {
	story{play: func(h *host) {
		m := h.startMaster()
		problems := func() string {
			w := httptest.NewRecorder()
			m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/problems", nil))
			require.Equal(h, http.StatusOK, w.Code)
			return w.Body.String()
		}
		var log harness.Buffer
		cfg := h.frameworkConfig()
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s, err := framework.New(cfg, framework.Funcs{})
		require.NoError(h, err)
		h.run(s.Run)
		s.After(7*time.Second, func(context.Context, session) error {
			time.Sleep(200 * time.Second)
			return nil
		})

		h.pass(36 * time.Second)
		assert.NotContains(h, log.String(), "has not returned")
		h.pass(2 * time.Second)
		assert.Regexp(h, "has not returned.*After", log.String())
		assert.Contains(h, problems(), "scheduler-blocked")
		h.pass(175 * time.Second)
		assert.NotContains(h, problems(), "scheduler-blocked")
		assert.NoError(h, h.ctx.Err())
	}}.run(t, "", "")
}
