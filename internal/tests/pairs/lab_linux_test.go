//go:build integration

package pairs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
)

// A lab is a cluster that runs.
type lab struct {
	*shopcluster.Cluster // its commands are the operator's
	assets
	cluster *cluster
	user    *shopcluster.Cluster
	dir     string
	input   string // the reference to a stored file

	slowPrefix []string // of the commands of a slow cluster's masters and slaves
}

const slaveUID = "2" // of slaves without root

func (l *lab) expand(text string) string {
	if l.cluster.slow {
		text = strings.ReplaceAll(text, "layout:{image}", farName+"/test/image:1")
	}
	return strings.NewReplacer(
		"{dir}", l.dir,
		"{image}", l.image,
		"{input}", l.input,
		"{operator}", "MEROS_CONFIG="+l.dir+"/contexts.yaml",
	).Replace(text)
}

// writeFiles makes a directory in which tasks can write.
func writeFiles(dir string, files map[string]string) error {
	err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o777))
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	return err
}

func startLab(t *testing.T, c *cluster, a assets) *lab {
	hosts, err := shopcluster.New(harness.New(t), c.masters, len(c.slaves))
	require.NoError(t, err)
	l := &lab{Cluster: hosts, assets: a, cluster: c, user: hosts, dir: hosts.Dir}
	l.Programs = shopcluster.ProgramAt(a.current)
	l.Command = l.commandOf
	l.prepareHosts(t)
	if c.slow {
		l.slowDown(t)
	}
	if c.secure {
		l.startSecure(t)
	} else {
		l.startPlain(t)
	}
	l.startFramework(t, "chronos", "chronos", "--http", shopcluster.OutsideIP+":4400")
	l.startFramework(t, "node", "once", "--http", shopcluster.OutsideIP+":4500", "--socket", l.dir+"/node.sock")
	require.NoError(t, l.awaitFrameworks(t.Context()))
	l.input = l.operate(t, callNode+"/input")
	l.operate(t, "echo sesame | meros secret set team/word")
	if !c.pooled {
		l.awaitSlaves(t, len(c.slaves))
	}
	if c.inContainer {
		_, err := shopcluster.Dial(l.Outside, "tcp", shopcluster.IP(l.Slaves[0])+":5051")
		require.ErrorContains(t, err, "refused", "clients would need no tunnel")
	}
	l.operate(t, c.setUp)
	return l
}

func (l *lab) operate(t *testing.T, line string) string {
	t.Helper()
	out, err := l.Shell(t.Context(), l.expand(line))
	require.NoError(t, err)
	return strings.TrimSpace(out)
}

func (l *lab) decode(ctx context.Context, into any, command string) error {
	out, err := l.Meros(ctx, "", command, "--json")
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), into)
}

func (l *lab) prepareHosts(t *testing.T) {
	gpus := "cdiVersion: 0.6.0\nkind: example.com/gpu\ncontainerEdits: {env: [DRIVER=550]}\ndevices:\n"
	require.NoError(t, writeFiles(l.dir+"/shared", map[string]string{"input": "input", "fetched": "fetched"}))
	for n := range 16 {
		gpus += fmt.Sprintf("- {name: '%d', containerEdits: {deviceNodes: [{path: %s/gpu%[1]d}]}}\n", n, l.dir)
	}
	require.NoError(t, writeFiles(l.dir+"/cdi", map[string]string{"gpus.yaml": gpus}))
	l.operate(t, "mkdir files; for n in $(seq 0 15); do mknod gpu$n c 60 $n; done") // 60 is for local use, and has no driver
	if l.cluster.noRoot {
		l.operate(t, "install -d -o "+slaveUID+" "+strings.Join(l.Slaves, " "))
	}
	if l.cluster.inContainer {
		l.closeSlavePorts(t)
	}
	if !l.cluster.pooled {
		return
	}
	l.operate(t, "cp "+must(filepath.Abs("testdata/provider"))+" .")
	require.NoError(t, os.WriteFile(l.dir+"/pool.yaml", []byte(poolYAML), 0o644))
	for i, host := range l.Slaves {
		line := fmt.Sprintf(`case "$*" in *gpus*) gpus="--cdi-dir {dir}/cdi";; esac
exec nsenter --net=%s %s slave --leave --insecure --hostname %s --work-dir {dir}/%[3]s --listen %s:5051 \
  --cgroup-root %s --discovery on --dns-resolver %s %s $gpus "$@"`,
			l.Host(host).Path(), l.current, host, shopcluster.IP(host), l.Name, shopcluster.OutsideIP, l.cluster.slaves[i])
		require.NoError(t, os.WriteFile(filepath.Join(l.dir, host+".start"), []byte(l.expand(line)), 0o644))
	}
}

// closeSlavePorts leaves tunnels as the only way to the slaves' API. The firewall resets connections,
// because dropping them would cost each command a second.
func (l *lab) closeSlavePorts(t *testing.T) {
	const rules = `table inet firewall {
	chain input { type filter hook input priority 0; iifname "eth0" tcp dport 5051 reject with tcp reset; }
}
`
	for _, host := range l.Slaves {
		require.NoError(t, netns.Tool(rules, "nsenter", "--net="+l.Host(host).Path(), "nft", "-f", "-"))
	}
}

// commandOf completes the command line of a node.
func (l *lab) commandOf(name string, args []string) []string {
	if slices.Contains(l.cluster.old, name) {
		args[0] = l.released
	}
	if slices.Contains(l.Masters, name) {
		args = append(args, "--files", l.dir+"/files")
		args = append(args, strings.Fields(l.cluster.masterFlags)...)
		// A busy machine must not look like a fault.
		args = append(args, "--ping-interval", "15s", "--takeover-silence", "1m")
		if slices.Contains(l.cluster.old, name) { // an older master that won would refuse newer options
			args = append(args, "--election-timeout", "10s")
		}
		if l.cluster.pooled {
			args = append(args, "--pool-provider", "hosts="+l.dir+"/provider")
		}
	}
	if i := slices.Index(l.Slaves, name); i >= 0 {
		args = append(args, strings.Fields(l.expand(l.cluster.slaves[i]))...)
		if l.cluster.noRoot {
			args = append([]string{"setpriv", "--reuid", slaveUID, "--regid", slaveUID, "--clear-groups", "--pdeathsig", "KILL",
				"env", "--chdir=/", "HOME=/nonexistent"}, args...)
		}
	}
	if l.cluster.plugged {
		args = append([]string{"env", "PAIRS_PLUGINS=1"}, args...)
	}
	isNode := slices.Contains(l.Masters, name) || slices.Contains(l.Slaves, name)
	if l.cluster.slow && isNode {
		return l.slowCommand(name, args)
	}
	return args
}

func (l *lab) startPlain(t *testing.T) {
	for _, name := range l.Masters {
		require.NoError(t, l.Run(name))
	}
	leader, err := l.Leader(t.Context())
	require.NoError(t, err)
	if slices.Contains(l.cluster.old, leader) {
		l.Kill(leader)
		_, err := l.Leader(t.Context())
		require.NoError(t, err)
		require.NoError(t, l.Run(leader))
	}
	require.NoError(t, l.Run("marathon"))
	if l.cluster.pooled {
		return
	}
	for _, name := range l.Slaves {
		require.NoError(t, l.Run(name))
	}
}

func (l *lab) startSecure(t *testing.T) {
	require.NoError(t, l.RunSecure(t.Context()))
	tenant, err := l.AddTenant(t.Context(), "team", "daemon")
	require.NoError(t, err)
	l.user = tenant
	l.operate(t, `meros acl show --json | jq '.admission += [{"principals": ["team"], "service_access": "anyone"}]' | meros acl set -`)
	l.operate(t, "meros tenant allow once && meros tenant allow daemon --principal once")
	l.operate(t, "meros quota team --limit 'cpus:64;mem:16384;disk:16384;gpus:32'")
}

func (l *lab) startFramework(t *testing.T, name, principal string, flags ...string) {
	args := append([]string{l.current, name, "--master", strings.Join(l.Addresses(), ",")}, flags...)
	if l.cluster.secure {
		token := l.operate(t, "meros token create "+principal+" --join --group framework")
		args = append(args, "--tls-dir", filepath.Join(l.dir, name), "--join-token", token)
	} else {
		args = append(args, "--insecure")
	}
	args = l.commandOf(name, args)
	l.MustStart(t, name, l.Outside, exec.Command(args[0], args[1:]...))
}

func (l *lab) awaitFrameworks(ctx context.Context) (last error) {
	err := poll("the frameworks answer", func() bool {
		_, last = l.Shell(ctx, "test -S node.sock && meros apps && meros jobs && meros get once")
		return last == nil
	})
	return errors.Join(err, last)
}

func (l *lab) awaitSlaves(t *testing.T, n int) {
	require.NoError(t, poll(fmt.Sprintf("there are %d slaves", n), func() bool {
		var slaves []object
		return l.decode(t.Context(), &slaves, "slaves") == nil && len(slaves) == n
	}))
}

// emptyPool waits until the pool has removed its machines, and makes it forget their sizes.
func (l *lab) emptyPool(t *testing.T) {
	err := poll("the pool is empty", func() bool { return len(must(filepath.Glob(l.dir+"/*.machine"))) == 0 })
	if err != nil {
		require.NoError(t, err, l.operate(t, "meros pool show burst; meros tasks"))
	}
	l.operate(t, "meros pool set pool.yaml")
}
