package command

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
	"github.com/meros-project/meros/offer/access/pki"
)

// Without a TLS domain or a policy every certificate may do everything. The first policy then names
// only the nodes' certificate, and the master stops before any other node has had another request.
func TestAccess_StandaloneNodesAdmitNobodyWithoutMasters(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	for _, kind := range []string{"raft", "zookeeper"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			refuseWithoutMasters(t, kind)
		})
	}
}

func refuseWithoutMasters(t *testing.T, kind string) {
	ours, free := newAuthority(t), reservePorts(t, 2)
	c := &cluster{t: t, dir: folder(t), seeds: free[0], tls: ours.flags(ours.ca(), "node")}
	args := []string{"master", "--listen", free[0], "--work-dir", filepath.Join(c.dir, "master"), "--ping-interval", "1s"}
	if kind == "zookeeper" {
		testenv.Require(t, zkserver.Missing())
		servers, err := zkserver.Start(zkserver.Options{Dir: t.TempDir()})
		require.NoError(t, err)
		defer zkserver.Close(servers)
		args = append(args, "--zk", zkserver.ProtectedURL(servers, "/meros"))
	}
	master := startNode(t, c.dir, "master", append(args, c.tls...)...)
	slave := startNode(t, c.dir, "slave", c.args("slave", "--listen", free[1], "--work-dir", filepath.Join(c.dir, "slave"), "--isolation", "process")...)
	marathon, apps := c.serve("marathon", "--store", filepath.Join(c.dir, "marathon.db"))
	chronos, jobs := c.serve("chronos", "--store", filepath.Join(c.dir, "chronos.db"))

	certificate, key := ours.leaf("guest")
	guest, err := (&cmdutil.TLSFlags{CA: ours.ca(), Cert: certificate, Key: key}).Config()
	require.NoError(t, err)
	pages := map[*node]web{
		slave:    {"https://" + free[1] + "/state", guest},
		marathon: {apps.url + "/metrics", guest},
		chronos:  {jobs.url + "/metrics", guest},
	}
	for _, page := range pages {
		page.gets(t, http.StatusOK, http.MethodGet, "", "")
	}

	policy := filepath.Join(c.dir, "policy.json")
	require.NoError(t, os.WriteFile(policy, []byte(`{"mode":"enforce","rules":[{"principals":["node"],"grant":"admin"}]}`), 0o600))
	operate := func(args ...string) string {
		out, errs, code := runMeros(t, slices.Concat(args, []string{"--master", c.seeds}, c.tls)...)
		require.Zero(t, code, errs)
		return out
	}
	var token pki.Token
	require.NoError(t, json.Unmarshal([]byte(operate("token", "create", "node", "--json")), &token))
	operate("token", "revoke", token.ID)
	operate("acl", "set", policy)
	for _, n := range []*node{marathon, chronos} {
		testenv.Eventually(t, n.name+" learns of the policy", func() bool { return strings.Contains(n.said(), "the cluster enforces an access policy") })
	}

	master.signal(syscall.SIGTERM)
	require.Zero(t, master.exit())
	withToken := func(a web) web { return web{strings.Replace(a.url, "://", "://node:"+token.Token+"@", 1), a.secure} }
	var answers []*refusedStream
	for _, page := range pages {
		answers = append(answers, streamRefused(t, page), streamRefused(t, withToken(page)))
	}
	awaitAll := func(statuses ...int) {
		for _, stream := range answers {
			stream.await(statuses...)
		}
	}

	awaitAll(http.StatusServiceUnavailable)
	for n := range pages {
		n.kill()
		n.start()
	}
	awaitAll(http.StatusServiceUnavailable)
	master.start()
	awaitAll(http.StatusUnauthorized, http.StatusForbidden)
}

// A refusedStream repeats a request until the test ends, and fails the test if it is served.
type refusedStream struct {
	t    *testing.T
	url  string
	last atomic.Int64 // status
}

func streamRefused(t *testing.T, page web) *refusedStream {
	s := &refusedStream{t: t, url: page.url}
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for tick := time.Tick(250 * time.Millisecond); t.Context().Err() == nil; <-tick {
			status, _ := page.call(http.MethodGet, "", "")
			s.last.Store(int64(status))
			if !assert.NotEqual(t, http.StatusOK, status, page.url) {
				return
			}
		}
	})
	return s
}

// await waits for a further answer with one of the statuses.
func (s *refusedStream) await(statuses ...int) {
	s.last.Store(0)
	testenv.Eventually(s.t, fmt.Sprint(s.url, " answers ", statuses), func() bool { return slices.Contains(statuses, int(s.last.Load())) })
}
