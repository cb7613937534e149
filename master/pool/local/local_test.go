//go:build unix

package local

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/master/pool/pooltest"
)

func provider(t *testing.T) Provider {
	p := Provider{Dir: t.TempDir(), Command: []string{"sh", "-c", `echo "$@"; env; echo started; exec sleep 300`, "slave"}}
	t.Cleanup(func() { require.NoError(t, p.DeleteAll(context.Background())) })
	return p
}

func request() pool.Request {
	return pool.Request{Scope: pool.Scope{Cluster: "c", Pool: "p"}, Key: "m-1", Type: pool.Type{Name: "small", Resources: "cpus:1;mem:64", Region: "r"},
		Attributes: "a:$(b)", Masters: []string{"m1:1", "m1:2"}, JoinToken: "hunter2"}
}

func TestProvider_KeepsTheContract(t *testing.T) {
	p := provider(t)
	pooltest.TestProvider(t, func() pool.Provider { return p }, request())
}

func TestProvider_PassesFlagsAndNoSecret(t *testing.T) {
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	p := provider(t)
	m, err := p.Create(t.Context(), request())
	require.NoError(t, err)
	var log []byte
	testenv.Eventually(t, "the slave has started", func() bool {
		log, _ = os.ReadFile(filepath.Join(m.ID, "slave.log"))
		return strings.HasSuffix(string(log), "started\n")
	})
	require.Contains(t, string(log), "--master=m1:1,m1:2 --attributes=a:$(b) --resources=cpus:1;mem:64;ports:[31015-32000] --region=r --leave --hostname=m-1 ")
	require.NotContains(t, string(log), "hunter2")

	r := request()
	r.Key = "../up"
	_, err = p.Create(t.Context(), r)
	require.ErrorIs(t, err, pool.ErrRejected)
	require.ErrorContains(t, p.Check(t.Context(), pool.Pool{Settings: map[string]string{"program": "sh"}}), "settings")
}

func TestProvider_RestartsASlaveTwice(t *testing.T) {
	p, r := provider(t), request()
	made, err := p.Create(t.Context(), r)
	require.NoError(t, err)
	m := &machine{dir: made.ID}
	for n := range maxStarts {
		pid, err := strconv.Atoi(m.pids()[n])
		require.NoError(t, err)
		require.NoError(t, syscall.Kill(-pid, syscall.SIGKILL))
		testenv.Eventually(t, "the slave has died", m.stopped)
		list, err := p.List(t.Context(), r.Scope)
		require.NoError(t, err)
		require.Equal(t, n == maxStarts-1, list[0].Ended)
	}
	again, err := p.Create(t.Context(), r)
	require.NoError(t, err)
	require.True(t, again.Ended)
	require.NoError(t, p.Delete(t.Context(), r.Scope, made))
	require.NoDirExists(t, made.ID)
	require.FileExists(t, filepath.Join(p.Dir, "deleted.logs", "m-1.log"))
}

func TestProvider_RefusesAMaximumThatItCannotReach(t *testing.T) {
	require.NoError(t, Provider{}.Check(t.Context(), pool.Pool{Max: 64}))
	require.EqualError(t, Provider{}.Check(t.Context(), pool.Pool{Max: 65}), "max 65: is out of range (allowed: 0 to 64 with the local provider)")
}

func TestProvider_RefusesMastersOnSeveralHosts(t *testing.T) {
	p, r := provider(t), request()
	require.NoError(t, p.CheckMasters([]string{"127.0.0.1:1", "127.0.0.2:1", "localhost:2"}))
	r.Masters = []string{"127.0.0.1:1", "m2:1"}
	_, err := p.Create(t.Context(), r)
	require.ErrorIs(t, err, pool.ErrRejected)
	require.ErrorContains(t, err, "are on several hosts")
}
