//go:build unix

package command

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/master/pool/local"
	"github.com/meros-project/meros/master/pool/pooltest"
)

// TestMain makes the test binary a provider's program.
func TestMain(m *testing.M) {
	if len(os.Args) != 4 || os.Args[1] != "provide" {
		os.Exit(m.Run())
	}
	p := local.Provider{Dir: os.Args[2], Command: []string{"sh", "-c", "exec sleep 300"}}
	if Serve(context.Background(), p, os.Args[3], os.Stdin, os.Stdout) != nil {
		os.Exit(1)
	}
}

func TestServe_KeepsTheContract(t *testing.T) {
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	program, err := os.Executable()
	require.NoError(t, err)
	p := Provider{Command: []string{program, "provide", t.TempDir()}}
	pooltest.TestProvider(t, func() pool.Provider { return p }, pool.Request{Scope: pool.Scope{Cluster: "c", Pool: "p"}})
	_, err = p.Create(t.Context(), pool.Request{Key: "NO"})
	require.ErrorIs(t, err, pool.ErrRejected)
	require.ErrorContains(t, err, `create: request rejected: key "NO"`)
	require.NoError(t, p.Check(t.Context(), pool.Pool{}))
	require.ErrorContains(t, p.Check(t.Context(), pool.Pool{Types: []pool.Type{{Settings: map[string]string{"a": "b"}}}}), "settings: are given")
	require.ErrorContains(t, Serve(t.Context(), nil, "make", nil, io.Discard), "allowed: check, list")
}

func script(text string) Provider { return Provider{Command: []string{"sh", "-c", text, "provider"}} }

func TestProvider_TrustsOnlyAClearAnswer(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`printf '\357\273\277{"Machine": {"key": "k", "id": "i"}}\r\n'`: "",
		`sleep 3 & echo '{"machine": {"key": "k", "id": "i"}}'`:         "",
		`echo '{"code": "NO_CAPACITY", "error": "sold out"}'; exit 1`:   "no capacity: sold out",
		`echo '{"code": "throttled"}'`:                                  "create: throttled",
		`echo '{"code": "no_capacity", "error": 1}'`:                    "not a JSON object",
		`echo '{"machine": {"key": "other"}}'`:                          `must be {"machine": {"key": "k"`,
		`echo '{"machine": {"key": "k"}}'; exit 3`:                      "exit status 3",
		`true`:                      "its output must be",
		`cat >&2; exit 1`:           `"join_token":"(token)","slave_flags":["--master=m:1","--attributes=a:b"]`,
		`head -c 9000000 /dev/zero`: "too long (allowed: 8 MiB)",
	} {
		m, err := script(text).Create(t.Context(), pool.Request{Key: "k", JoinToken: "hunter2", Masters: []string{"m:1"}, Attributes: "a:b"})
		if want == "" {
			require.NoError(t, err, text)
			require.Equal(t, "i", m.ID)
			continue
		}
		require.ErrorContains(t, err, want, text)
		require.Equal(t, strings.Contains(want, "no capacity"), strings.Contains(err.Error(), pool.ErrNoCapacity.Error()), text)
	}
	for _, text := range []string{"true", "echo {}", `echo '{"machines": [{"id": "i"}]}'`} {
		_, err := script(text).List(t.Context(), pool.Scope{})
		require.ErrorContains(t, err, "its output must be", text)
	}
}

func TestProvider_KillsAProgramAndItsChildren(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		failed <- script(fmt.Sprintf(`echo '{"code": "rejected"}'; sleep 3000 > %q & wait`, pipe)).Delete(ctx, pool.Scope{}, pool.Machine{})
	}()
	child, err := os.Open(pipe)
	require.NoError(t, err)
	defer child.Close()
	cancel()
	require.ErrorIs(t, <-failed, context.Canceled, "what a killed program has said does not count")
	_, err = io.ReadAll(child) // until the child has ended
	require.NoError(t, err)

	slow := script("sleep 3000")
	slow.Timeout = 10 * time.Millisecond
	require.ErrorContains(t, slow.Delete(t.Context(), pool.Scope{}, pool.Machine{}), "killed after 10ms")
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"machines": [{"key": "k", "ended": true}], "code": "rejected"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if out, err := parse(text); err != nil {
			require.Zero(t, out)
		}
	})
}
