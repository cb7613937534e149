package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// scrape reads what Prometheus would: values by name, with {label} where there is one; of histograms the number of observations.
func scrape(t *testing.T, h http.Handler) map[string]float64 {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	require.Equal(t, http.StatusOK, w.Code, "%s", w.Body)
	problems, err := promlint.New(bytes.NewReader(w.Body.Bytes())).Lint()
	require.NoError(t, err)
	require.Empty(t, problems)
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(w.Body)
	require.NoError(t, err)
	out := map[string]float64{}
	for name, f := range families {
		for _, m := range f.GetMetric() {
			key := name
			for _, l := range m.GetLabel() {
				if name == "meros_problems" {
					require.Contains(t, []string{"code", "severity", "scope"}, l.GetName())
				} else if strings.HasPrefix(name, "meros_slave_role_") { // the slave bounds their number
					require.Equal(t, "role", l.GetName())
				} else if strings.HasPrefix(name, "meros_slave_service_") {
					require.Equal(t, "service", l.GetName())
				} else if strings.HasPrefix(name, "meros_") {
					require.Contains(t, []string{"state", "event", "kind"}, l.GetName(), name)
				}
				key += "{" + l.GetValue() + "}"
			}
			out[key] = m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	return out
}

func snapshot(t *testing.T, h http.Handler) (out map[string]float64) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics/snapshot", nil))
	require.Equal(t, http.StatusOK, w.Code)
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &out))
	return out
}

// has requires some of the values that there are.
func has(t *testing.T, got, want map[string]float64) {
	t.Helper()
	for name, value := range want {
		require.Contains(t, got, name)
		require.InDelta(t, value, got[name], 1e-9, name)
	}
}

func TestAMasterAndASlaveTellWhatTheyHaveDone(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer stop()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	masters := []string{ln.Addr().String()}
	m, err := master.New(master.Config{Election: election.Standalone(), Listener: ln})
	require.NoError(t, err)
	s, err := slave.New(slave.Config{Masters: masters, Listen: "127.0.0.1:0", WorkDir: testenv.WorkDir(t), Resources: resource.Must("cpus:4;mem:256;disk:100")})
	require.NoError(t, err)

	before := scrape(t, m.Handler()) // one that does not lead has nothing to say of the cluster
	has(t, before, map[string]float64{"meros_master_leading": 0, "meros_master_events_total": 0})
	require.NotContains(t, before, "meros_master_slaves{connected}")
	require.Positive(t, before["go_goroutines"])
	require.Equal(t, 0.0, snapshot(t, m.Handler())["master/elected"])
	has(t, scrape(t, s.Handler()), map[string]float64{"meros_slave_registered": 0})

	nodes.Go(func() { _ = m.Run(ctx) })
	nodes.Go(func() { _ = s.Run(ctx) })
	states, done := map[offer.TaskID]offer.State{}, make(chan struct{})
	launched := false
	session, err := framework.New(framework.Config{Name: "example", Masters: masters}, framework.Funcs{
		OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
			if launched {
				return s.Decline(framework.IDs(offers))
			}
			launched = true
			var tasks []offer.Task
			for id, line := range map[offer.TaskID]string{"good": "true", "bad": "exit 3", "long": "sleep 1000"} {
				tasks = append(tasks, offer.Task{ID: id, Resources: resource.Must("cpus:0.5;mem:64"), Command: &offer.Command{Shell: true, Value: line}})
			}
			return s.Launch(offers[0], tasks...)
		},
		OnStatus: func(_ context.Context, _ *framework.Session, st offer.Status) error {
			states[st.TaskID] = st.State
			if len(states) == 3 && states["good"].Terminal() && states["bad"].Terminal() && states["long"] == offer.Running {
				close(done)
			}
			return nil
		},
	})
	require.NoError(t, err)
	nodes.Go(func() { _ = session.Run(ctx) })
	select {
	case <-done:
	case <-time.After(time.Minute):
		require.Fail(t, "the tasks do not run")
	}
	var master, slave map[string]float64
	require.Eventually(t, func() bool { // what is acknowledged is on its way, and a master may show its state of a moment ago
		master, slave = scrape(t, m.Handler()), scrape(t, s.Handler())
		told := master["meros_master_tasks{running}"] == 1 && master["meros_master_tasks_ended_total{finished}"] == 1 && master["meros_master_tasks_ended_total{failed}"] == 1
		return told && master["meros_master_tasks_untold"] == 0 && slave["meros_slave_updates_waiting"] == 0 && master["meros_master_offers"] == 0
	}, time.Minute, 10*time.Millisecond)

	has(t, master, map[string]float64{"meros_master_leading": 1, "meros_master_reign": 1,
		"meros_master_slaves{connected}": 1, "meros_master_slaves{unreachable}": 0, "meros_master_frameworks{connected}": 1,
		"meros_master_tasks{running}": 1, "meros_master_tasks{staging}": 0,
		"meros_master_tasks_ended_total{finished}": 1, "meros_master_tasks_ended_total{failed}": 1, "meros_master_tasks_ended_total{dropped}": 0,
		"meros_master_cpus": 4, "meros_master_cpus_used": 0.5, "meros_master_memory_bytes": 256 << 20, "meros_master_memory_used_bytes": 64 << 20,
		"meros_master_notes_total{slave admitted}": 1, "meros_master_offers_accepted_total": 1, "meros_master_offers_rescinded_total": 0})
	require.Equal(t, master["meros_master_offers_made_total"], 1+master["meros_master_offers_declined_total"])
	for _, name := range []string{"meros_master_connections", "meros_master_events_total", "meros_master_busy_seconds", "meros_master_allocation_seconds", "meros_master_registry_commit_seconds"} {
		require.Positive(t, master[name], name)
	}
	has(t, slave, map[string]float64{"meros_slave_registered": 1, "meros_slave_frameworks": 1, "meros_slave_tasks{running}": 1,
		"meros_slave_tasks_ended_total{finished}": 1, "meros_slave_tasks_ended_total{failed}": 1, "meros_slave_containers_started_total": 3,
		"meros_slave_containers_ended_total": 2, "meros_slave_containers_failed_total": 0, "meros_slave_cpus": 4, "meros_slave_cpus_used": 0.5})
	require.Positive(t, slave["meros_slave_flush_seconds"])
	require.GreaterOrEqual(t, slave["meros_slave_checkpoints_total"], slave["meros_slave_flush_seconds"])

	mesos := snapshot(t, m.Handler())
	has(t, mesos, map[string]float64{"master/elected": 1, "master/slaves_active": 1, "master/slaves_connected": 1, "master/frameworks_active": 1,
		"master/tasks_running": 1, "master/tasks_finished": 1, "master/tasks_failed": 1, "master/tasks_lost": 0, "master/cpus_total": 4, "master/cpus_used": 0.5,
		"master/cpus_percent": 0.125, "master/mem_total": 256, "master/mem_used": 64, "master/gpus_percent": 0, "master/slave_registrations": 1, "master/slave_removals": 0, "master/outstanding_offers": 0})
	require.Positive(t, mesos["master/uptime_secs"])
	require.Positive(t, mesos["system/cpus_total"])
	has(t, snapshot(t, s.Handler()), map[string]float64{"slave/registered": 1, "slave/tasks_running": 1, "slave/tasks_failed": 1, "slave/cpus_percent": 0.125,
		"slave/mem_used": 64})
	require.NoError(t, session.Teardown())
	require.Eventually(t, func() bool { return scrape(t, s.Handler())["meros_slave_tasks{running}"] == 0 }, time.Minute, 10*time.Millisecond)
}
