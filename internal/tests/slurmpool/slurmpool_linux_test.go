//go:build soak

package slurmpool

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/slurmcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/master/pool/command"
	"github.com/meros-project/meros/master/pool/pooltest"
)

const master = shopcluster.OutsideIP + ":5050"

func TestSlurmProvider(t *testing.T) {
	ctx := t.Context()
	c, err := slurmcluster.StartSlurm(ctx, harness.New(t), slurmcluster.Eager)
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := c.Shell(context.Background(), "", "tail -n 20 .meros-slurm/*.log")
			t.Log(logs)
		}
	})
	require.NoError(t, err)
	script, err := os.ReadFile("../../../deploy/slurm-provider")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(c.Home(), "provider"), script, 0o755))
	require.NoError(t, harness.BuildMeros(ctx, filepath.Join(c.Home(), "../bin/meros")))
	onLogin := func(args ...string) []string {
		return c.OnLogin(append([]string{"env", "SLURM_POOL_FLAGS=--insecure", "AWS_SECRET_ACCESS_KEY=hunter2"}, args...)...)
	}
	line := onLogin("meros", "master", "--insecure", "--listen", master, "--work-dir", "/home/user/master", "--pool-provider", "slurm=/home/user/provider")
	c.MustStart(t, "master", harness.Local, exec.Command(line[0], line[1:]...))
	await := func(want, script string) {
		testenv.Eventually(t, script+" prints "+want, func() bool {
			out, _ := c.Shell(ctx, "", "export MEROS_MASTER="+master+" MEROS_INSECURE=true; "+script)
			return strings.Contains(out, want)
		})
	}

	p := command.Provider{Command: onLogin("/home/user/provider")}
	r := pool.Request{Scope: pool.Scope{Cluster: "c", Pool: "p"}, Key: "k", Masters: []string{master}, Attributes: "odd:it's $(a) \"b\"",
		Type: pool.Type{Name: "small", Resources: "cpus:1.5; mem:512", Settings: map[string]string{"partition": "none"}}}
	_, err = p.Create(ctx, r)
	require.ErrorIs(t, err, pool.ErrRejected)
	r.Type.Settings = map[string]string{"wrap": "reboot"}
	require.ErrorContains(t, p.Check(ctx, pool.Pool{Types: []pool.Type{r.Type}}), `has the key "wrap"`)
	large := r
	large.Type = pool.Type{Resources: "cpus:1;mem:99999999"}
	_, err = p.Create(ctx, large)
	require.ErrorIs(t, err, pool.ErrNoCapacity)

	// Slurm's warning of the time limit becomes a reclaim notice.
	r.Type.Settings = map[string]string{"partition": "batch", "time": "10"}
	m, err := p.Create(ctx, r)
	require.NoError(t, err)
	await("2 512M 10:00", "squeue -h -o '%c %m %l'")
	await(`it's $(a) \"b\"`, "meros slaves --json")
	await("clean", "for p in $(pgrep -f 'meros slave.*hostname=[k]'); do grep -q hunter2 /proc/$p/environ || echo clean; done")
	await("sent", "scancel --batch --signal=USR1 "+m.ID+"; echo sent")
	await("slave-reclaimed", "meros status --json")
	require.NoError(t, p.Delete(ctx, r.Scope, m))
	await("none", `[ -n "$(squeue -h)" ] || echo none`)
	ended, err := p.List(ctx, r.Scope)
	require.NoError(t, err)
	require.Equal(t, []pool.Machine{{Key: "k", ID: m.ID, Ended: true}}, ended)

	pooltest.TestProvider(t, func() pool.Provider { return p }, r)

	await("set", `echo '{name: hpc, provider: slurm, max: 2, idle_time: 1s, types: [{name: node, resources: "cpus:4;mem:1024"}]}' | meros pool set -`)
	await("job", "meros submit --id job --cpus 3 --mem 64 -- sh -c 'echo from $(hostname)'")
	await("TASK_FINISHED", "meros tasks --since 1h")
	await(`"machines": []`, "meros pool --json")
	await("none", `[ -n "$(squeue -h)" ] || echo none`)
	await("from ", "meros logs job")

	// The members of a gang are on two slaves of one node.
	await("set", `echo '{name: hpc, provider: slurm, max: 2, types: [{name: part, resources: "cpus:2;mem:512"}]}' | meros pool set -`)
	shell := func(script string) string {
		out, err := c.Shell(ctx, "", "export MEROS_MASTER="+master+" MEROS_INSECURE=true; "+script)
		require.NoError(t, err, out)
		return out
	}
	out := shell(`timeout 120 meros run --count 2 --cpus 2 --mem 64 -- sh -c 'echo "$MEROS_HOST_COUNT slaves on $MEROS_HOSTS."'`)
	assert.Contains(t, out, "2 slaves on s1,s1.")
	out = shell("meros slaves --json")
	assert.Contains(t, out, "31000-32000")
	assert.Contains(t, out, "30900-30999")
}
