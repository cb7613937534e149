package command

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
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
		args = append(args, "--zk", zkserver.URL(servers, "/meros"))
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
		marathon: {apps.url + "/v2/apps", guest},
		chronos:  {jobs.url + "/v1/scheduler/jobs", guest},
	}
	for _, page := range pages {
		page.gets(t, http.StatusOK, http.MethodGet, "", "")
	}

	policy := filepath.Join(c.dir, "policy.json")
	require.NoError(t, os.WriteFile(policy, []byte(`{"mode":"enforce","rules":[{"principals":["node"],"grant":"admin"}]}`), 0o600))
	_, errs, code := meros(t, append([]string{"acl", "set", policy, "--master", c.seeds}, c.tls...)...)
	require.Zero(t, code, errs)
	for _, n := range []*node{marathon, chronos} {
		testenv.Eventually(t, n.name+" learns of the policy", func() bool { return strings.Contains(n.said(), "the cluster enforces an access policy") })
	}

	master.signal(syscall.SIGTERM)
	require.Zero(t, master.exit())
	for n, page := range pages {
		status, answer := page.call(http.MethodGet, "", "")
		require.Equal(t, http.StatusServiceUnavailable, status, "%s: %s", n.name, answer)
		n.kill()
		n.start()
		testenv.Eventually(t, n.name+" answers", func() bool {
			status, answer = page.call(http.MethodGet, "", "")
			return status != 0
		})
		require.Equal(t, http.StatusServiceUnavailable, status, "%s: %s", n.name, answer)
	}

	master.start()
	for n, page := range pages {
		testenv.Eventually(t, n.name+" has asked the master", func() bool {
			status, answer := page.call(http.MethodGet, "", "")
			require.False(t, status == http.StatusOK && n == slave, answer)
			return status != http.StatusServiceUnavailable
		})
	}
	web{apps.url, guest}.gets(t, http.StatusForbidden, http.MethodPost, "/v2/apps", `{"id":"/a","cmd":"true"}`)
}
