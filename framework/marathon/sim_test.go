package marathon_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/store/storetest"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// A service is a Marathon in a simulated cluster, whose process may die: what it has is in its store.
type service struct {
	t       *testing.T
	c       *frameworktest.Cluster
	f       *frameworktest.Framework
	m       *marathon.Marathon
	store   store.Store
	began   int
	failing bool // every probe fails, not only those of the path /broken
}

func forever(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
	return 10_000 * time.Hour, offer.Exit{}
}

// seeds is how many of a test's seeds run in this tier.
func seeds(t testing.TB, all uint64) uint64 {
	if testenv.Thorough(t) {
		return all
	}
	return 2
}

var roles = []string{"*", "db"}

func serve(t *testing.T, cfg frameworktest.Config) *service {
	if cfg.Runs == nil {
		cfg.Runs = forever
	}
	s := &service{t: t, c: frameworktest.New(t, cfg), store: store.Memory()}
	s.f = s.c.Start(framework.Config{Name: "marathon", Roles: roles, FailoverTimeout: 7 * 24 * time.Hour}, s.next())
	s.c.Until(time.Minute, s.leads)
	return s
}

// next is a process that has just started.
func (s *service) next() *marathon.Marathon {
	s.began++
	m, err := marathon.New(marathon.Config{Store: s.store, Framework: framework.Config{Roles: roles}, Core: marathontypes.Config{Seed: uint64(s.began)}, Probe: func(p marathon.Probe, done func(marathon.Probed)) {
		if s.failing || p.Path == "/broken" {
			done(marathon.Probed{Status: 500, Cause: "status 500"})
			return
		}
		done(marathon.Probed{OK: s.running(p.Instance), Status: 200})
	}})
	require.NoError(s.t, err)
	s.m = m
	return m
}

// running is the truth about an instance.
func (s *service) running(id string) bool {
	for _, p := range s.f.Processes() {
		if string(p.Task.ID) == id && p.Ended.IsZero() {
			return true
		}
	}
	return false
}

func (s *service) leads() bool { return s.m.Describe() != "another instance leads\n" }

// ask makes a request and waits for its answer, in virtual time.
func (s *service) ask(r marathon.Request) (result marathon.Result, err error) {
	done := false
	s.m.Do(r, func(answer marathon.Result, bad error) { result, err, done = answer, bad, true })
	s.c.Until(time.Minute, func() bool { return done })
	return result, err
}

func (s *service) put(body map[string]any) {
	b, err := json.Marshal(body)
	require.NoError(s.t, err)
	_, err = s.ask(marathon.Request{Do: marathon.Put, ID: body["id"].(string), Body: b, Force: true})
	require.NoError(s.t, err)
}

// serves reports whether exactly n instances run, by the truth and by what Marathon knows.
func (s *service) serves(id string, n int) bool {
	a, ok := s.m.App(id)
	return ok && s.c.Running() == n && a.TasksRunning == n && len(a.Deployments) == 0
}

func TestTwentyLeadersInARowKillNoHealthyInstance(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 5})
	s.put(map[string]any{"id": "/web", "cmd": "serve", "instances": 7, "healthChecks": []any{map[string]any{"intervalSeconds": 5}}})
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 7) })
	for n := range 20 {
		s.c.KillLeader(5 * time.Second)
		if n%2 == 1 { // and the framework with it
			s.f.Restart(s.next())
		}
		s.c.Run(10 * time.Second)
		require.Equal(t, 7, s.c.Running())
	}
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 7) })
	require.Len(t, s.f.Processes(), 7, "none was started anew")
}

func TestAnUpgradeKeepsItsMinimumOfHealthyInstances(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 4})
	app := map[string]any{"id": "/web", "cmd": "serve", "instances": 6, "upgradeStrategy": map[string]any{"minimumHealthCapacity": 0.8, "maximumOverCapacity": 0.2},
		"healthChecks": []any{map[string]any{"intervalSeconds": 2}}}
	s.put(app)
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 6) })
	app["cmd"] = "serve better"
	s.put(app)
	s.c.Until(5*time.Minute, func() bool {
		require.GreaterOrEqual(t, s.c.Running(), 5)
		require.LessOrEqual(t, s.c.Running(), 7)
		return s.serves("/web", 6)
	})
	for _, p := range s.f.Processes() {
		require.Equal(t, p.Task.Command.Value == "serve", !p.Ended.IsZero())
	}
}

// An instance that is cut off does not know that another one leads since. What it remembers is told to nobody.
func TestAnInstanceThatWasReplacedDoesNotTellWhatItRemembers(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{Runs: forever})
	var nodes [2]*frameworktest.Framework
	var both [2]*service
	for i := range both {
		cfg := framework.Config{Name: "marathon", StandBy: true}
		m, err := marathon.New(marathon.Config{Framework: cfg, Store: store.InCluster(), Core: marathontypes.Config{Seed: uint64(i + 1)}})
		require.NoError(t, err)
		both[i], nodes[i] = &service{t: t, c: cluster, m: m}, cluster.Start(cfg, m)
		cluster.Until(time.Minute, both[0].leads)
	}
	old, next := both[0], both[1]
	app := map[string]any{"id": "/a", "cmd": "serve"}
	old.put(app)
	cluster.Until(time.Minute, func() bool { return old.serves("/a", 1) })
	early := false
	next.m.Confirm(func(err error) { // it is subscribed, and reads its state
		require.Error(t, err)
		early = true
	})

	cluster.Part(2*time.Minute, nodes[0].Node())
	cluster.Until(time.Minute, next.leads)
	require.True(t, early)
	_, err := next.ask(marathon.Request{Do: marathon.Delete, ID: "/a"})
	require.NoError(t, err)
	next.put(map[string]any{"id": "/b", "cmd": "serve"})
	require.True(t, old.leads(), "as far as it knows")
	same, err := json.Marshal(app)
	require.NoError(t, err)
	for _, r := range []marathon.Request{{Do: marathon.Create, Body: same}, {Do: marathon.Put, ID: "/a", Body: same}, {Do: marathon.PutGroup, ID: "/", Body: []byte(`{"apps":[]}`), DryRun: true},
		{Do: marathon.Delete, ID: "/b"}, {Do: marathon.Forgive, ID: "/b"}} {
		old.m.Do(r, func(_ marathon.Result, err error) {
			var refused *marathon.Error
			require.ErrorAs(t, err, &refused, "%+v", r)
			require.Equal(t, 503, refused.Status, "%+v: %v", r, err)
		})
	}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	for _, path := range []string{"/v2/apps", "/v2/apps/b", "/v2/deployments", "/v2/queue", "/v2/tasks", "/v2/groups", "/v2/eventSubscriptions"} {
		w := httptest.NewRecorder()
		old.m.Handler().ServeHTTP(w, httptest.NewRequestWithContext(impatient, "GET", path, nil))
		require.Equal(t, 503, w.Code, "%s: %s", path, w.Body)
	}
	cluster.Until(5*time.Minute, func() bool { _, ended := nodes[0].Ended(); return ended })
	confirmed := false
	next.m.Confirm(func(err error) { require.NoError(t, err); confirmed = true })
	cluster.Until(time.Minute, func() bool { return confirmed })
	_, there := next.m.App("/a")
	require.False(t, there)
}

// However masters, slaves, networks and clocks have failed, a minute later there are as many instances as there should be, and so it stays.
func TestAnAppConvergesWithinAMinuteAfterFaults(t *testing.T) {
	for seed := uint64(1); seed <= seeds(t, 12); seed++ {
		s := serve(t, frameworktest.Config{Seed: seed, Slaves: 5, Faults: frameworktest.NetworkFaults | frameworktest.MasterFaults | frameworktest.SlaveFaults |
			frameworktest.Reboots | frameworktest.ClockFaults})
		want := 3 + int(seed%5)
		s.put(map[string]any{"id": "/web", "cmd": "serve", "instances": want, "constraints": [][]string{{"hostname", "GROUP_BY"}}})
		s.c.Trouble(2 * time.Minute)
		if seed%2 == 0 {
			s.f.Restart(s.next())
		}
		s.c.Trouble(time.Minute)
		s.c.Until(time.Minute, func() bool { return s.serves("/web", want) })
		s.c.Run(2 * time.Minute)
		require.True(t, s.serves("/web", want), "seed %d: %s", seed, s.m.Describe())
	}
}

func TestWhatWasAnsweredOutlivesTheProcess(t *testing.T) {
	s := serve(t, frameworktest.Config{})
	for n := range 10 {
		s.put(map[string]any{"id": fmt.Sprintf("/app-%d", n), "cmd": "serve", "cpus": 0.1})
		if n%3 == 2 {
			s.f.Restart(s.next())
			s.c.Until(time.Minute, s.leads)
		}
		require.Len(t, s.m.Apps(false), n+1)
	}
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 10 && len(s.m.Deployments()) == 0 })
	require.Len(t, s.f.Processes(), 10)
	_, err := s.ask(marathon.Request{Do: marathon.DeleteGroup, ID: "/"})
	require.NoError(t, err)
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 0 && len(s.m.Apps(false)) == 0 })
}

// Whoever deletes something to make room gets through, and finds it.
func TestAppsAreDeletedFromAFullStore(t *testing.T) {
	testenv.Integration(t) // slow
	s := serve(t, frameworktest.Config{Slaves: 3})
	s.put(map[string]any{"id": "/a", "cmd": "serve", "instances": 2})
	s.put(map[string]any{"id": "/b", "cmd": "serve", "instances": 2})
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 4 && len(s.m.Deployments()) == 0 })
	storetest.Fill(t, s.store, func(done func() bool) { s.c.Until(time.Minute, done) })
	_, err := s.ask(marathon.Request{Do: marathon.Create, Body: []byte(`{"id":"/c","cmd":"serve"}`)})
	require.ErrorContains(t, err, "could not be stored")
	_, err = s.ask(marathon.Request{Do: marathon.Delete, ID: "/a"})
	require.NoError(t, err)
	s.f.Restart(s.next())
	s.c.Until(time.Minute, func() bool { return s.leads() && s.c.Running() == 2 })
	require.Len(t, s.m.Apps(false), 1)
	s.put(map[string]any{"id": "/c", "cmd": "serve"})
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 3 && len(s.m.Deployments()) == 0 })
}

// What is said of the one that has failed must not take the room of the next.
func TestAnInstanceIsReplacedThoughTheStoreIsFull(t *testing.T) {
	testenv.Integration(t) // slow
	started := 0
	s := serve(t, frameworktest.Config{Runs: func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if started++; started < 4 {
			return 5 * time.Minute, offer.Exit{Code: 1}
		}
		return forever(r, task)
	}})
	s.put(map[string]any{"id": "/web", "cmd": "serve"})
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 1) })
	storetest.Fill(t, s.store, func(done func() bool) { s.c.Until(time.Minute, done) })
	s.c.Until(20*time.Minute, func() bool { return started == 4 && s.serves("/web", 1) })
}

func TestAPodsContainersRunOnOneHostAndEndTogether(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 3})
	_, err := s.ask(marathon.Request{Do: marathon.CreatePod, Body: []byte(`{"id":"/pod","scaling":{"instances":3},"containers":[
		{"name":"main","exec":{"command":{"shell":"serve"}},"endpoints":[{"name":"http"}]},{"name":"side","exec":{"command":{"shell":"log"}}}]}`)})
	require.NoError(t, err)
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 6 && len(s.m.Deployments()) == 0 })
	slaves := map[string]int{}
	for _, p := range s.f.Processes() {
		instance := string(p.Task.ID)[:len("pod.")+36]
		if at, known := slaves[instance]; known {
			require.Equal(t, at, p.Slave)
		}
		slaves[instance] = p.Slave
	}
	s.f.Restart(s.next())
	s.c.Run(time.Minute)
	require.Equal(t, 6, s.c.Running())
	_, err = s.ask(marathon.Request{Do: marathon.DeletePod, ID: "/pod"})
	require.NoError(t, err)
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 0 })
	require.Len(t, s.f.Processes(), 6)
}

func TestADatabaseFindsItsVolumesAgain(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 4})
	app := map[string]any{"id": "/db", "cmd": "serve", "instances": 3, "role": "db", "constraints": [][]string{{"hostname", "UNIQUE"}},
		"container": map[string]any{"type": "MESOS", "volumes": []any{map[string]any{"containerPath": "data", "mode": "RW", "persistent": map[string]any{"size": 100}}}}}
	s.put(app)
	s.c.Until(time.Minute, func() bool { return s.serves("/db", 3) })
	homes := map[int]bool{}
	for _, p := range s.f.Processes() {
		homes[p.Slave] = true
	}
	for n := range 3 {
		app["cmd"] = fmt.Sprint("serve ", n)
		s.put(app)
		if n == 1 {
			s.f.Restart(s.next())
		}
		s.c.Until(10*time.Minute, func() bool { return s.leads() && s.serves("/db", 3) })
	}
	for _, p := range s.f.Processes() {
		require.True(t, homes[p.Slave], "%s runs on slave %d, and the volumes are on %v", p.Task.ID, p.Slave, homes)
		require.Len(t, p.Task.Resources.Volumes(), 1)
	}
	require.Len(t, s.f.Processes(), 12)
	_, err := s.ask(marathon.Request{Do: marathon.Delete, ID: "/db", Force: true})
	require.NoError(t, err)
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 0 })
	// What was reserved is there for everybody again.
	s.put(map[string]any{"id": "/all", "cmd": "serve", "instances": 4, "cpus": 4, "mem": 4096, "disk": 4096})
	s.c.Until(time.Minute, func() bool { return s.serves("/all", 4) })
}

// The process dies at some moment after an app with volumes was deleted, last when it has just forgotten them.
func TestWhatWasReservedIsGivenBackThoughTheLeaderDies(t *testing.T) {
	const moments = 40
	for n := range moments + 1 {
		if !testenv.Thorough(t) && n%10 != 0 {
			continue
		}
		s := serve(t, frameworktest.Config{Slaves: 1})
		s.put(map[string]any{"id": "/db", "cmd": "serve", "role": "db",
			"container": map[string]any{"type": "MESOS", "volumes": []any{map[string]any{"containerPath": "data", "mode": "RW", "persistent": map[string]any{"size": 100}}}}})
		s.c.Until(time.Minute, func() bool { return s.serves("/db", 1) })
		kept, forgotten := false, false
		s.store.Watch("home/", func(_ uint64, changes []store.Change) { // until the process ends
			if forgotten = kept && changes[0].Delete; forgotten && n == moments {
				s.f.Kill()
			}
			kept = !changes[0].Delete
		})
		_, err := s.ask(marathon.Request{Do: marathon.Delete, ID: "/db", Force: true})
		require.NoError(t, err)
		if n < moments {
			s.c.Run(time.Duration(n) * 5 * time.Millisecond)
		} else {
			s.c.Until(time.Minute, func() bool { return forgotten })
		}
		s.f.Restart(s.next())
		s.c.Until(time.Minute, s.leads)
		s.put(map[string]any{"id": "/all", "cmd": "serve", "cpus": 4, "mem": 4096, "disk": 4096})
		s.c.Until(time.Minute, func() bool { return s.serves("/all", 1) })
		s.c.Run(30 * time.Second)
		listed := false
		s.store.List("home/", func(left []store.Entry, err error) {
			require.NoError(t, err)
			require.Empty(t, left)
			listed = true
		})
		s.c.Until(time.Minute, func() bool { return listed })
	}
}

// The slave makes the checks of these protocols, and kills what is ill.
func TestAnInstanceThatItsSlaveFindsIllIsReplaced(t *testing.T) {
	ill := map[offer.TaskID]bool{}
	s := serve(t, frameworktest.Config{Checks: func(_ *rand.Rand, task *offer.Task, check *offer.Check, runs time.Duration) offer.CheckResult {
		require.Equal(t, "/health", check.Path)
		if len(ill) == 0 && runs > 20*time.Second {
			ill[task.ID] = true
		}
		return offer.CheckResult{Kind: check.Kind, Known: true, Status: map[bool]int{true: 500, false: 200}[ill[task.ID]]}
	}})
	s.put(map[string]any{"id": "/web", "cmd": "serve", "instances": 2, "healthChecks": []any{map[string]any{"protocol": "MESOS_HTTP", "path": "/health",
		"intervalSeconds": 2, "delaySeconds": 1, "gracePeriodSeconds": 1}}})
	healthy := func() bool {
		a, _ := s.m.App("/web")
		return s.serves("/web", 2) && a.TasksHealthy == 2
	}
	s.c.Until(time.Minute, healthy)
	s.c.Until(5*time.Minute, func() bool { return len(s.f.Processes()) == 3 })
	s.c.Until(time.Minute, healthy)
}

// Clients read these lists whether anything stands in them or not.
func TestTheQueueHasAllItsListsAlsoForAnAppThatRests(t *testing.T) {
	s := serve(t, frameworktest.Config{Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Second, offer.Exit{Code: 1} }})
	s.put(map[string]any{"id": "/web", "cmd": "serve", "backoffSeconds": 100})
	queue := ""
	s.c.Until(time.Minute, func() bool {
		w := httptest.NewRecorder()
		s.m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/v2/queue", nil))
		queue = w.Body.String()
		return strings.Contains(queue, "backs off for")
	})
	require.Contains(t, queue, `"rejectSummaryLastOffers":[],"rejectSummaryLaunchAttempt":[]`)
}

// A stalled client takes nothing of what it is sent.
type stalled struct {
	*httptest.ResponseRecorder
	deadline time.Time
	waits    time.Duration // for how long it is waited for
}

func (s *stalled) SetWriteDeadline(t time.Time) error { s.deadline = t; return nil }

func (s *stalled) Write([]byte) (int, error) {
	s.waits = time.Until(s.deadline)
	return 0, os.ErrDeadlineExceeded
}

func TestAClientThatReadsNoEventsIsNotWaitedForForEver(t *testing.T) {
	s := serve(t, frameworktest.Config{})
	r, w := httptest.NewRequest("GET", "/v2/events", nil), &stalled{ResponseRecorder: httptest.NewRecorder()}
	r.Header.Set("Accept", "text/event-stream")
	s.m.Handler().ServeHTTP(w, r) // the first event is that it listens
	require.Positive(t, w.waits)
	require.Zero(t, w.deadline, "the connection may serve others")
}
