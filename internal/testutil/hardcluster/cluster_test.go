//go:build integration && linux

package hardcluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var (
	builtRelease = flag.String("released", "", "file with the last release's command; built from git history by default")
	builtProduct = flag.String("product", "", "file with the embedded variant's program; built by default")
)

func TestMain(m *testing.M) {
	Child()
	os.Exit(m.Run())
}

// A tester uses a cluster through DIR/lab alone.
type tester struct {
	t *testing.T
	*Cluster
}

// newTester starts a cluster without load. At the end it runs "lab down", and expects nothing left.
func newTester(t *testing.T, embedded bool) tester {
	return newTesterWith(t, Config{Embedded: embedded})
}

func newTesterWith(t *testing.T, cfg Config) tester {
	testenv.Root(t)
	testenv.Programs(t, "ip", "nft", "nsenter", "unshare", "git", "curl")
	t.Parallel() // so the two variants run side by side
	harness.Admit(t)
	cfg.Released, cfg.Product = *builtRelease, *builtProduct
	c, err := Start(t.Context(), cfg, t.Output())
	require.NoError(t, err)
	closed := make(chan error)
	go func() {
		<-c.down
		closed <- c.Close()
	}()
	u := tester{t, c}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.claim.Logs())
		}
		u.expect(0, "down")
		require.NoDirExists(t, c.claim.Dir)
		require.NoError(t, <-closed)
	})
	return u
}

// lab runs a line of the shell that begins with a command of DIR/lab.
func (u tester) lab(line string) (out string, status int) {
	text, err := exec.Command("sh", "-c", shellword.Join(u.path(clientName))+" "+line).CombinedOutput()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return string(text), exit.ExitCode()
	}
	require.NoError(u.t, err)
	return string(text), 0
}

func (u tester) expect(want int, line string) string {
	u.t.Helper()
	out, status := u.lab(line)
	require.Equal(u.t, want, status, "lab %s:\n%s", line, out)
	return out
}

// eventually repeats a command until it has a status, and its output contains a text.
func (u tester) eventually(want int, line, text string) (out string) {
	u.t.Helper()
	require.NoError(u.t, await(u.t.Context(), func() error {
		var status int
		if out, status = u.lab(line); status != want || !strings.Contains(out, text) {
			return fmt.Errorf("lab %s has ended with %d:\n%s", line, status, out)
		}
		return nil
	}))
	return out
}

// connectTime returns how long a connection from the desk takes, or false if there is no answer.
func (u tester) connectTime(address string) (time.Duration, bool) {
	out, _ := u.lab("on desk curl -s --noproxy '*' -o /dev/null -m 1 -w '%{time_connect}' http://" + address)
	seconds, err := strconv.ParseFloat(out, 64)
	require.NoError(u.t, err)
	return time.Duration(seconds * float64(time.Second)), seconds > 0
}

func (u tester) expectRoundTrip(address string, least time.Duration) {
	u.t.Helper()
	testenv.Eventually(u.t, address+" answers", func() bool {
		took, answered := u.connectTime(address)
		require.False(u.t, answered && took < least, "%s has answered in %v", address, took)
		return answered
	})
}

func (u tester) expectSilence(address string) {
	u.t.Helper()
	_, answered := u.connectTime(address)
	require.False(u.t, answered, address)
}

func TestCluster_Standard(t *testing.T) {
	u := newTester(t, false)
	require.Regexp(t, `s3 .* released`, u.expect(0, "status"))
	u.expectRoundTrip("m3:5050", 40*time.Millisecond)
	u.expectSilence("s2:5051")
	require.Equal(t, "s2\n", u.expect(0, "as research meros run --cpus 0.1 --mem 32 --on hostname=s2 -- uname -n 2>/dev/null"))
	require.NotContains(t, u.expect(0, "as research meros apps"), "/shop")
	u.eventually(0, "on s3 curl -sf --noproxy '*' http://s1:10080", "hello from shop_web")
	require.Contains(t, u.expect(2, "kill m4"), "allowed: m1, m2")

	// A sample of TestOutages, with a limit that a busy machine meets.
	u.awaitHealth()
	u.play(startTimeout, outageOf(u.host("marathon"), "power-off"), outageOf(u.host("chronos"), "pause"))

	u.expect(0, "slow -delay 100ms -rate 5M -buffer 1M m2")
	u.expectRoundTrip("m2:5050", 200*time.Millisecond)
	u.expect(0, "cut m2")
	u.expectSilence("m2:5050")
	u.expect(0, "heal")
	u.expectRoundTrip("m2:5050", 0)
	u.expectRoundTrip("m3:5050", 40*time.Millisecond)
	require.Contains(t, u.expect(0, "pause m3"), "paused")
	u.expect(0, "resume m3")
	u.expect(0, "kill m1")
	u.eventually(1, "restart m1 --no-such-flag", "unknown flag")
	u.expect(0, "start m1 --log-level debug")
	u.expect(0, "restart -binary current s3")
	require.NotContains(t, u.expect(0, "status"), released)
	job := u.confirmed("batch job")
	u.eventually(0, "as research meros batch wait "+job, "")
	u.eventually(0, "check", "lost=0 unknown=0")

	// Plant a loss of each kind.
	u.expect(0, "as shop meros secret delete --force "+u.confirmed("secret"))
	u.expect(0, "as research meros jobs delete "+u.confirmed("cron job"))
	u.expect(0, `on desk sh -c 'rm $(grep -rl `+job+job+` "$LAB"/m?/work/files)'`)
	u.expect(0, "power-off s1")
	u.expect(0, `on s1 sh -c 'for count in work/volumes/roles/shop/*/count; do echo 0 >$count; done'`)
	u.expect(0, "start s1")
	out := u.eventually(1, "check", "database: counts on s1")
	for _, loss := range []string{"secret shop/key-", "cron job research-yearly-", "batch job " + job, "found the count 0"} {
		require.Regexp(t, "(?m)^LOST .*"+regexp.QuoteMeta(loss), out)
	}
	u.expect(1, "check -accept")
	u.eventually(0, "check", "lost=0 unknown=0")
}

// confirmed returns the ID of the last piece of a kind.
func (u tester) confirmed(kind string) (id string) {
	for _, e := range u.ledger.all() {
		if e.kind == kind {
			id = e.id
		}
	}
	return id
}

func TestCluster_Embedded(t *testing.T) {
	u := newTester(t, true)
	call := u.confirmed("call")
	u.eventually(0, "as operator meros batch wait --launcher work "+call, "")
	u.expect(0, `restart r3 -set '{"Slave": {"Sessions": false}}'`)
	token := strings.TrimSpace(u.expect(0, "as operator meros token create --join --group slave 2>/dev/null"))
	u.expect(0, "start x1 "+strings.Replace(u.example, "TOKEN", token, 1))
	u.eventually(0, "as operator meros slaves", "x1")
	u.eventually(0, "check", "lost=0 unknown=0")

	before := time.Now().Format(time.RFC3339Nano)
	confirmed := len(u.ledger.all())
	u.expect(0, "load 10ms")
	testenv.Eventually(t, "the load has confirmed a call", func() bool { return u.confirmed("call") != call })
	u.expect(0, "load 0")
	u.eventually(0, "as operator meros batch wait --launcher work "+u.confirmed("call"), "")
	u.expect(0, "as operator meros batch forget --launcher work "+u.confirmed("call"))
	require.Regexp(t, "LOST .* call "+u.confirmed("call"), u.expect(1, "check"))
	u.eventually(0, "check -before "+before, fmt.Sprintf("confirmed=%d lost=0", confirmed))

	u.expect(0, "wipe r1,r2,r3,w1")
	require.NoDirExists(t, u.host("r1").workDir())
}

func TestCheckKind_ReportsCancelledJobs(t *testing.T) {
	jobs := &kind{name: "batch job", list: func(context.Context, session) (map[string]state, error) {
		return map[string]state{"a": cancelled, "b": unfinished}, nil
	}}
	var out strings.Builder
	v := &verdict{out: &out}
	checkKind(t.Context(), v, session{}, jobs, []entry{{kind: jobs.name, id: "a"}, {kind: jobs.name, id: "b"}}, new(expiries))
	require.Regexp(t, "(?m)^CANCELLED .* batch job a: ", out.String())
	require.Equal(t, 1, v.cancelled)
	require.Zero(t, v.lost)
}

func TestParseAmount(t *testing.T) {
	for text, want := range map[string]int64{"1500": 1500, "64k": 64e3, "2.5M": 25e5, "1g": 1e9} {
		got, err := parseAmount(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, text := range []string{"", "M", "0", "-1k", "5Mbit", "NaN", "1e30"} {
		_, err := parseAmount(text)
		require.ErrorContains(t, err, "allowed", text)
	}
}
