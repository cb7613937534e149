//go:build integration

package shop

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const gossipKey = "MDEyMzQ1Njc4OWFiY2RlZg=="

// startGossiping starts a master, Marathon, and two slaves that gossip in Serf's format.
func startGossiping(t *testing.T) cluster {
	testenv.Root(t)
	testenv.Programs(t, "go", "ip", "nft", "unshare", "serf", "redis-server", "redis-cli", "timeout")
	started, err := shopcluster.New(harness.New(t), 1, 2)
	require.NoError(t, err)
	c := cluster{started, t}
	c.Programs, err = shopcluster.Build(t.Context(), c.Dir)
	require.NoError(t, err)
	key := filepath.Join(c.Dir, "gossip.key")
	require.NoError(t, os.WriteFile(key, []byte(gossipKey), 0o600))
	require.NoError(t, c.Run("m1"))
	require.NoError(t, c.Run("marathon"))
	for _, name := range c.Slaves {
		c.SlaveFlags = []string{"--isolation", "process,namespace,ports,bridge", "--bridge", "172.30.0.0/24",
			"--gossip-serf", "--gossip-key", key, "--gossip", shopcluster.IP(name) + ":7946"}
		require.NoError(t, c.Run(name))
	}
	require.NoError(t, c.AwaitRegistered(t.Context()))
	return c
}

func TestReach(t *testing.T) {
	shared := startGossiping(t)
	for name, test := range map[string]func(cluster){"Private": cluster.testPrivate, "TakenPort": cluster.testTakenPort, "Serf": cluster.testSerf} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(cluster{shared.Cluster, t})
		})
	}
}

func (c cluster) must(input string, args ...string) string {
	c.t.Helper()
	out, err := c.Meros(c.t.Context(), input, args...)
	require.NoError(c.t, err)
	return out
}

// runTask runs a script as a task, and returns its output.
func (c cluster) runTask(role, slave, script string) string {
	c.t.Helper()
	return c.must("", "run", "--role", role, "--on", "hostname="+slave, "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", script)
}

// privateApps are three databases on s1, each with its owner as the name of its file, and three
// apps in which clients run.
const privateApps = `
- id: /a/db
  role: a
  access: tenant
  cmd: exec redis-server --protected-mode no --port $PORT0 --dbfilename a
  portDefinitions: [{port: 5432}]
  healthChecks: [{protocol: TCP, delaySeconds: 0, intervalSeconds: 1}]
  ON s1
- id: /b/db
  role: b
  access: tenant
  cmd: exec redis-server --protected-mode no --port 5432 --dbfilename b
  networks: [{mode: container/bridge}]
  container: {type: MESOS, portMappings: [{containerPort: 5432}]}
  healthChecks: [{protocol: TCP, delaySeconds: 0, intervalSeconds: 1}]
  ON s1
- id: /a/cache
  role: a
  access: cluster
  cmd: exec redis-server --protected-mode no --port $PORT0 --dbfilename all
  portDefinitions: [{port: 5432}]
  healthChecks: [{protocol: TCP, delaySeconds: 0, intervalSeconds: 1}]
  ON s1
- id: /a/near
  role: a
  cmd: exec sleep 3600
  networks: [{mode: container/bridge}]
  container: {type: MESOS, portMappings: [{containerPort: 80}]}
  ON s1
- id: /b/far
  role: b
  cmd: exec sleep 3600
  networks: [{mode: container/bridge}]
  container: {type: MESOS, portMappings: [{containerPort: 80}]}
  ON s2
- id: /b/host
  role: b
  cmd: exec sleep 3600
  ON s2
`

func (c cluster) testPrivate() {
	t := c.t
	const on = "cpus: 0.1\n  mem: 64\n  constraints: [[hostname, IS, %s]]"
	c.must(strings.NewReplacer("ON s1", fmt.Sprintf(on, "s1"), "ON s2", fmt.Sprintf(on, "s2")).Replace(privateApps), "apply", "-")

	// The script asks each database for its owner, at its name and then at its slave's address.
	script := `ask() { timeout 60 redis-cli -h $1 -p $2 config get dbfilename 2>&1 | tail -n 1 | sed 's/.*Connection refused/refused/'; }; `
	var addresses []string
	for _, name := range []string{"db.a.meros", "db.b.meros", "cache.a.meros"} {
		var records []*net.SRV
		for _, slave := range c.Slaves {
			c.await(name+" resolves on "+slave, func() bool {
				_, records, _ = shopcluster.Resolver(c.Outside, shopcluster.IP(slave)).LookupSRV(t.Context(), "", "", name+".")
				return len(records) == 1
			})
		}
		addresses = append(addresses, fmt.Sprint(shopcluster.IP("s1"), ":", records[0].Port))
		script += fmt.Sprintf("ask %s 5432; ask %s %d; ", name, shopcluster.IP("s1"), records[0].Port)
	}
	want := map[string]string{"a": "a a refused refused all all", "b": "refused refused b b all all", "c": "refused refused refused refused all all"}
	answers := func(out string) string { return strings.Join(strings.Fields(out), " ") }
	for _, slave := range c.Slaves {
		for _, role := range []string{"a", "a/below", "b", "c"} {
			require.Equal(t, want[role[:1]], answers(c.runTask(role, slave, script)), "a task of %s on %s", role, slave)
		}
	}
	for _, app := range []string{"a/near", "b/far", "b/host"} {
		require.Equal(t, want[app[:1]], answers(c.must("", "exec", app, "--", "sh", "-c", script)), "a command in %s", app)
	}

	// An outside host reaches s1, but gets no answer from the databases, and there is no service port.
	conn, err := shopcluster.Dial(c.Outside, "tcp4", shopcluster.IP("s1")+":5051")
	require.NoError(t, err)
	require.NoError(t, conn.Close())
	for _, address := range append(addresses, shopcluster.IP("s1")+":5432", shopcluster.IP("s2")+":5432") {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		_, err := c.Outside.DialContext(ctx, "tcp4", address)
		cancel()
		require.Error(t, err, address)
	}

	_, err = c.Meros(t.Context(), `{"id": "/db.a", "cmd": "true"}`, "apply", "-")
	require.ErrorContains(t, err, "must not have the same service name as /a/db")
}

// testTakenPort has one app listen on the port that another was given and does not use.
func (c cluster) testTakenPort() {
	const app = `{"id": %q, "cmd": %q, "cpus": 0.1, "mem": 64, "constraints": [["hostname", "IS", "s2"]]}`
	c.must(fmt.Sprintf(app, "/owner", "exec sleep 3600"), "apply", "-")
	var records []*net.SRV
	c.await("the owner is published", func() bool {
		_, records, _ = shopcluster.Resolver(c.Outside, shopcluster.IP("s1")).LookupSRV(c.t.Context(), "", "", "owner.meros.")
		return len(records) == 1
	})
	c.must(fmt.Sprintf(app, "/holder", fmt.Sprintf("exec %s db :%d", c.Shop, records[0].Port)), "apply", "--detach", "-")
	c.await("the owner is withdrawn", func() bool { return c.instances("s1", "owner") == 0 })
	c.await("the holder is reported", func() bool {
		out, _ := c.Meros(c.t.Context(), "", "status")
		return strings.Contains(out, "has a port conflict: task holder.")
	})
	c.must("", "apps", "scale", "/holder", "0", "--force")
	c.await("the owner is back", func() bool { return c.instances("s1", "owner") == 1 })
}

// testSerf runs a Serf agent beside a database on the outside host.
func (c cluster) testSerf() {
	t := c.t
	start := func(program string, args ...string) (kill func()) {
		cmd := exec.Command(program, args...)
		cmd.Dir = c.Dir
		p, err := c.Outside.Start(cmd, filepath.Join(c.Dir, program+".log"))
		require.NoError(t, err)
		t.Cleanup(p.Kill)
		return p.Kill
	}
	start("redis-server", "--bind", shopcluster.OutsideIP, "--port", "6379", "--protected-mode", "no", "--save", "")
	killAgent := start("serf", "agent", "-node", "Legacy-1", "-tag", "role=orders", "-encrypt", gossipKey, "-bind", shopcluster.OutsideIP+":7946",
		"-rpc-addr", "127.0.0.1:7373", "-join", shopcluster.IP("s1")+":7946", "-join", shopcluster.IP("s2")+":7946")
	c.await("the database listens", func() bool {
		conn, err := shopcluster.Dial(c.Outside, "tcp4", shopcluster.OutsideIP+":6379")
		return err == nil && conn.Close() == nil
	})
	awaitNames := func(what string, holds func(error) bool) {
		for _, slave := range c.Slaves {
			for _, name := range []string{"legacy-1.serf.meros.", "orders.serf.meros."} {
				c.await(name+what+slave, func() bool {
					_, err := shopcluster.Resolver(c.Outside, shopcluster.IP(slave)).LookupIP(t.Context(), "ip4", name)
					return holds(err)
				})
			}
		}
	}
	awaitNames(" resolves on ", func(err error) bool { return err == nil })
	require.Equal(t, "OK\n", c.runTask("a", "s1", "redis-cli -h legacy-1.serf.meros -p 6379 set order 42"))
	require.Equal(t, "42\n", c.runTask("a", "s2", "redis-cli -h orders.serf.meros -p 6379 get order"))

	killAgent()
	awaitNames(" is gone on ", func(err error) bool {
		dns, ok := errors.AsType[*net.DNSError](err)
		return ok && dns.IsNotFound
	})
}
