//go:build integration

package oncall

import (
	"context"
	"errors"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

var (
	small  = task.Options{Warm: true, Resources: resource.Must("cpus:0.1;mem:32")}
	resize = task.Func("resize", func(context.Context, int) (int, error) { return 0, nil }).With(small)
	broken = task.Func("broken", func(context.Context, int) (int, error) { return 0, errors.New("the database is down") }).With(small)
	hung   = task.Func("hung", func(ctx context.Context, _ int) (int, error) {
		<-ctx.Done()
		return 0, ctx.Err()
	}).With(small)
	order = task.Func("order", func(ctx context.Context, _ int) (int, error) {
		if err := task.Sleep(ctx, "nap", 0); err != nil {
			return 0, err
		}
		panic("no <stock>")
	}).With(small).WithVersion(2).ParkOnPanic()
	// No slave has gone.
	gone = task.Func("gone", func(context.Context, int) (int, error) { return 0, nil }).With(small)
)

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(resize, broken, hung, order))
	os.Exit(m.Run())
}

type service struct {
	t            *testing.T
	address      string
	slaveAddress string
	jobs         *launcher.Launcher
}

// startService returns a node with four schedules, of which only "nightly-report" is well.
func startService(t *testing.T) *service {
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) { require.NoError(t, n.Register("jobs", jobs.Serve)) }})
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	ctx, every := t.Context(), task.Schedule{Every: time.Second}
	retried := small
	retried.Retry = &launcher.Retry{Failures: 1, First: time.Millisecond}
	require.NoError(t, errors.Join(
		resize.Periodic(ctx, jobs, task.Schedule{Name: "nightly-report", Every: time.Second}, 0),
		broken.With(retried).Periodic(ctx, jobs, every, 0),
		gone.Periodic(ctx, jobs, every, 0),
		hung.Periodic(ctx, jobs, task.Schedule{Every: time.Second, Overlap: job.OverlapSkip}, 0)))
	ofSlave := httptest.NewServer(c.Node(0).Slave().Handler())
	t.Cleanup(ofSlave.Close)
	return &service{t, c.Masters()[0], ofSlave.Listener.Addr().String(), jobs}
}

func (s *service) request(method, path string) string {
	r, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.address+path, nil)
	require.NoError(s.t, err)
	r.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(r)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	require.Equal(s.t, http.StatusOK, resp.StatusCode, "%s %s: %s", method, path, body)
	return string(body)
}

func TestSchedules_AreSeenAndRepaired(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "meros")
	require.NoError(t, harness.BuildMeros(t.Context(), program))
	s := startService(t)
	try := func(line string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, append(strings.Fields(line)[1:], "--master", s.address)...)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	run := func(line string) string {
		out, err := try(line)
		require.NoError(t, err, "%s: %s", line, out)
		return out
	}
	require.NoError(t, order.Submit(t.Context(), s.jobs, "order-1", 0))
	var status string
	testenv.Eventually(t, "both failing schedules", func() bool {
		out, err := try("meros status --check")
		status = strings.Join(strings.Fields(out), " ")
		return err != nil && strings.Contains(status, "job broken has failed") && strings.Contains(status, "job gone has failed")
	})
	advice := regexp.MustCompile(`meros batch show broken-\S+ --launcher jobs`).FindString(s.request("GET", "/problems"))
	require.Contains(t, run(advice), "the database is down")
	listed := regexp.MustCompile(`broken +broken +every 1s +failing(?s:.*)hung +hung +every 1s +active .* [1-9]\d* +-`)
	testenv.Eventually(t, "the schedules match "+listed.String(), func() bool { return listed.MatchString(run("meros batch schedules --launcher jobs")) })
	s.checkParkedOrder(run)

	require.Contains(t, run("meros batch pause resize --launcher jobs"), "resize is paused")
	run("meros batch schedules pause hung --launcher jobs")
	testenv.Eventually(t, "both pauses are in the status", func() bool {
		status = strings.Join(strings.Fields(run("meros status")), " ")
		return strings.Contains(status, "job resize is paused, so no job of this name starts; waiting:") &&
			strings.Contains(status, "job hung has a paused schedule")
	})
	require.Contains(t, run("meros batch resume --launcher jobs"), `still paused: ["resize"]`)
	remedies := regexp.MustCompile(`meros batch .*resume .* --launcher jobs`).FindAllString(run("meros queue"), -1)
	require.Len(t, remedies, 2)
	for _, line := range remedies {
		require.Contains(t, run(line), "is resumed")
	}
	out, err := try("meros batch resume resize --launcher jobs")
	require.Error(t, err)
	require.Contains(t, out, "is not paused")

	manual, err := os.ReadFile("../../../docs/on-call.md")
	require.NoError(t, err)
	commands := regexp.MustCompile(`(?m)^meros [^#\n]*`).FindAllString(string(manual), -1)
	require.NotEmpty(t, commands)
	for _, line := range commands {
		run(line)
	}
	out, err = try("meros batch schedules pause nightly-report --launcher jobs")
	require.Error(t, err, "the manual has deleted it")
	require.Contains(t, out, "there is none of this name")

	page := s.request("GET", "/ui/batch")
	require.Contains(t, page, "the database is down")
	for _, action := range []string{"pauseschedule?framework=[^&]*&amp;name=broken", "deleteschedule?framework=[^&]*&amp;name=gone"} {
		button := regexp.MustCompile(strings.Replace(action, "?", `\?`, 1)).FindString(page)
		require.NotEmpty(t, button, action)
		s.request("POST", "/ui/"+html.UnescapeString(button))
	}
	require.Regexp(t, `(?s)^SCHEDULE[^\n]*\nbroken [^\n]* paused [^\n]*\nhung [^\n]*\n$`, run("meros batch schedules --launcher jobs"))
	require.Contains(t, s.request("GET", "/ui/batch"), "resumeschedule")
	testenv.Eventually(t, "the end of the problems", func() bool { return !strings.Contains(s.request("GET", "/problems"), "job-failed") })
}

// checkParkedOrder looks for the call in the problems, the command, the console and the metrics.
func (s *service) checkParkedOrder(run func(line string) string) {
	shows := func(want string, text func() string) { // a probe may be running
		testenv.Eventually(s.t, want, func() bool { return regexp.MustCompile(want).MatchString(text()) })
	}
	const advice = "meros batch --state backing_off --name order --launcher jobs"
	for path, want := range map[string]string{
		"/problems":               advice,
		"/ui/":                    `batch\?framework=[^"]*q=order`,
		"/ui/batch":               `(?s)1 parked.*version 2: 1 open`,
		"/ui/batchjob?id=order-1": `(?s)Parked.*It is parked.*no &lt;stock&gt;.*Version</dt><dd>2`,
		"/metrics":                `(?s)open_workflows{function="order",launcher="jobs",version="2"} 1.*parked_calls{function="order",launcher="jobs"} 1`,
	} {
		shows(want, func() string { return s.request("GET", path) })
	}
	for line, want := range map[string]string{
		advice: "order-1 .* is parked .*panic: no <stock>",
		"meros batch show order-1 --launcher jobs": `(?s)Reason: +parked.*Version: +2`,
		"meros batch counts --launcher jobs":       `order +1 +1 +0 +0 +0 +v2: 1`,
	} {
		shows(want, func() string { return run(line) })
	}
}
