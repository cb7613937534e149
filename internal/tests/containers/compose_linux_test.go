//go:build integration

package containers

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const siteServers = 4 // as in the README

// A deployment is the example's compose file on a platform.
type deployment struct {
	*platform
	Services map[string]service
	masters  map[string]*client.Client
	cluster  string
}

func testCompose(t *testing.T, b builds) {
	t.Parallel()
	var file struct{ Services map[string]service }
	require.NoError(t, yaml.Unmarshal([]byte(readFile(t, example+"/compose.yaml")), &file))
	d := &deployment{platform: newPlatform(t, b.meros), Services: file.Services}
	order := []string{"worker", "replica-2", "replica-1", "replica-0"}

	stopCalls := d.callSteadily()
	for _, name := range order { // the founder comes last
		d.start(d.Services[name], b.old)
		if name != "worker" {
			d.await("GET", name, "/health", "")
		}
		if name == "replica-2" {
			require.False(t, d.isHealthy(d.Services[name]), "one replica is no cluster")
		}
	}
	for _, name := range order { // as docker compose up --wait does
		testenv.Eventually(t, name+" is healthy", func() bool { return d.isHealthy(d.Services[name]) })
	}
	d.followReadme()
	d.masters = d.connect("")
	slaves := d.checkCluster()
	d.checkSessions()

	t.Log("a rolling deploy, with new addresses")
	for _, name := range order {
		d.stopAndAwaitReplacements(name)
		d.start(d.Services[name], b.new)
		d.await("GET", name, "/ready", "")
	}
	require.ElementsMatch(t, slaves, d.checkCluster(), "slaves keep their identities")
	d.checkSessions()
	d.awaitNoProblems()

	for _, name := range order {
		t.Log(name, "loses its volume")
		if name == "replica-1" {
			d.signal(name, "KILL")
			d.awaitExit(name)
		} else {
			d.stop(name)
		}
		require.NoError(t, os.RemoveAll(d.path("volumes", name)))
		d.start(d.Services[name], b.new)
		d.await("GET", name, "/ready", "")
	}
	d.checkCluster()
	d.awaitSite("replica-0", "")

	confirmed := stopCalls()
	t.Log(len(confirmed), "jobs were confirmed")
	require.Greater(t, len(confirmed), 20)
	var results []string
	for _, n := range confirmed {
		result := d.await("GET", replicas[n%3], fmt.Sprint("/jobs/job-", n), "")
		require.Contains(t, result, fmt.Sprintf(`"words":%d,`, n))
		results = append(results, result)
	}
	require.Contains(t, results[0], `"version":"old"`)
	require.Contains(t, results[len(results)-1], `"version":"new"`)
	d.awaitNoProblems()
}

// followReadme makes the requests of the example's README, which create the site.
func (d *deployment) followReadme() {
	var answers string
	for line := range strings.Lines(readFile(d.t, example+"/README.md")) {
		if strings.HasPrefix(line, "curl ") {
			answers += d.output("exec", d.running["replica-0"].id, "sh", "-c", line)
		}
	}
	require.Contains(d.t, answers, `{"words":6,"version":"old"}`)
}

// callSteadily submits job n, with n words, to the replicas in turn. Stop returns the confirmed ones.
func (d *deployment) callSteadily() (stop func() []int) {
	var (
		calls     sync.WaitGroup
		mu        sync.Mutex
		confirmed []int
	)
	submit := func(n int) {
		status, _ := d.request("PUT", replicas[n%3], fmt.Sprint("/jobs/job-", n), `"`+strings.Repeat("a ", n)+`"`)
		mu.Lock()
		defer mu.Unlock()
		if status == http.StatusOK {
			confirmed = append(confirmed, n)
		}
	}
	done := make(chan struct{})
	calls.Go(func() {
		for n := 0; ; n++ {
			select {
			case <-time.After(100 * time.Millisecond):
				calls.Go(func() { submit(n) })
			case <-done:
				return
			}
		}
	})
	stop = sync.OnceValue(func() []int {
		close(done)
		calls.Wait()
		return confirmed
	})
	d.t.Cleanup(func() { stop() })
	return stop
}

// checkCluster checks that every master belongs to the first cluster, and returns the live slaves.
func (d *deployment) checkCluster() (slaves []offer.SlaveID) {
	ctx := d.t.Context()
	for _, master := range d.masters {
		testenv.Eventually(d.t, "four slaves are connected", func() bool {
			summary, err := master.Summary(ctx)
			require.NoError(d.t, err)
			if d.cluster == "" {
				d.cluster = summary.Cluster
			}
			require.Equal(d.t, d.cluster, summary.Cluster)
			slaves = nil
			for _, s := range summary.Slaves {
				if s.State == "connected" {
					requireSize(d.t, s, 1, 256)
					slaves = append(slaves, s.ID)
				}
			}
			return len(slaves) == len(d.Services)
		})
		members, err := master.Masters(ctx)
		require.NoError(d.t, err)
		require.Len(d.t, members, len(replicas))
		for _, member := range members {
			require.True(d.t, member.Voter, member.Address)
		}
	}
	return slaves
}

// awaitSite waits until all servers are published, at live addresses other than avoided.
func (d *deployment) awaitSite(via, avoided string) (endpoints []offer.Endpoint) {
	live := map[string]bool{}
	for _, c := range d.running {
		live[c.ip] = c.ip != avoided
	}
	testenv.Eventually(d.t, "the site has all its servers", func() bool {
		site, _ := d.masters[via].Endpoints(d.t.Context(), "home.site") // unknown until a server runs
		endpoints = site.Endpoints
		dead := slices.ContainsFunc(endpoints, func(e offer.Endpoint) bool { return !live[e.IP] })
		return len(endpoints) == siteServers && !dead
	})
	return endpoints
}

// stopAndAwaitReplacements fails if a stopped node's tasks wait for the masters' restart timeout,
// which is longer than the test's.
func (d *deployment) stopAndAwaitReplacements(name string) {
	via := replicas[(slices.Index(replicas, name)+1)%3]
	ip := d.running[name].ip
	isHere := func(e offer.Endpoint) bool { return e.IP == ip }
	hadServers := slices.ContainsFunc(d.awaitSite(via, ""), isHere)
	began := time.Now()
	d.signal(name, "TERM")
	testenv.Eventually(d.t, "its endpoints are withdrawn", func() bool {
		site, err := d.masters[via].Endpoints(d.t.Context(), "home.site")
		return err == nil && !slices.ContainsFunc(site.Endpoints, isHere)
	})
	withdrawn := time.Since(began)
	require.Zero(d.t, d.awaitExit(name))
	exited := time.Since(began)
	d.awaitSite(via, ip)
	if hadServers {
		d.t.Logf("%s: endpoints withdrawn after %v, exited after %v, replacements published after %v", name, withdrawn, exited, time.Since(began))
	}
}

// checkSessions reads each server's output and runs a command beside it, as an operator would.
func (d *deployment) checkSessions() {
	meros := func(command string, args ...string) string {
		return d.output(append([]string{"exec", d.running["replica-0"].id, "/meros", command, "--master=replica-0:5050",
			"--tls-ca=/data/node/master/pki/ca.pem", "--token-file=/data/operator.token"}, args...)...)
	}
	for _, e := range d.awaitSite("replica-0", "") {
		require.Equal(d.t, fmt.Sprintln(user), meros("exec", string(e.Task), "--", "id", "-u"))
		testenv.Eventually(d.t, "the server's output", func() bool { return strings.Contains(meros("logs", string(e.Task)), "serving on") })
	}
	for name := range d.running {
		d.awaitNoZombies(name)
	}
}

func (d *deployment) awaitNoZombies(name string) {
	const list = `cut -d " " -f 1-4 /proc/[0-9]*/stat 2>/dev/null; :` // a process may end meanwhile
	id := d.running[name].id
	require.EventuallyWithT(d.t, func(t *assert.CollectT) {
		out, err := d.runc("exec", id, "sh", "-c", list).CombinedOutput()
		assert.NoError(t, err)
		assert.Contains(t, string(out), "(replicated)")
		assert.NotContains(t, string(out), ") Z ", "%s has a zombie:\nPID (name) state parent\n%s", name, out)
	}, testenv.Timeout, 50*time.Millisecond)
}

func (d *deployment) awaitNoProblems() {
	d.t.Helper()
	require.EventuallyWithT(d.t, func(t *assert.CollectT) {
		problems, err := d.masters["replica-0"].Problems(d.t.Context())
		assert.NoError(t, err)
		assert.Empty(t, slices.DeleteFunc(problems, isExpected))
	}, 30*time.Second, 100*time.Millisecond)
}

// isExpected reports a mere notice, or a problem that a test machine with a busy or full disk causes.
func isExpected(p client.ClusterProblem) bool {
	return p.Severity == offer.SeverityInfo || strings.HasSuffix(p.Code, "-disk-slow") || strings.HasSuffix(p.Code, "-disk-low")
}
