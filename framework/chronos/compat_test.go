package chronos_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/store/storetest"
	"github.com/meros-project/meros/offer"
)

func input(t *testing.T, name string) string {
	b, err := os.ReadFile("testdata/" + name + "-a.json")
	require.NoError(t, err)
	return string(b)
}

func TestHandlerAcceptsOrdinaryJobs(t *testing.T) {
	x := startIdleSite(t, chronos.Config{})
	for _, file := range []string{"cron-step", "zone-offset", "env-number", "dst-gap", "cron-last-day"} {
		status, text := x.call("POST", "/v1/scheduler/iso8601?strict=true", input(t, file))
		require.Equal(t, 204, status, text)
	}
	require.Regexp(t, `:00:00\.000Z$`, x.job("step-a").NextRun)
	require.Regexp(t, `-(28|29|30|31)T02:30:00\.000Z$`, x.job("invoices").NextRun)
	require.Equal(t, "2039-12-31T20:00:00.000Z", x.job("zone-a").NextRun)
	require.Equal(t, []chronos.Variable{{Name: "LIMIT", Value: "20"}}, x.job("env-a").Environment)
	require.Equal(t, "2031-03-09T07:30:00.000Z", x.job("gap-a").NextRun)
	require.Equal(t, "R/2031-03-09T03:30:00.000-04:00/P1D", x.job("gap-a").Schedule)

	answer, err := http.Post(x.url+"/scheduler/iso8601", "application/json", strings.NewReader(`{"name":"a","command":"true","colour":"red"}`))
	require.NoError(t, err)
	require.NoError(t, answer.Body.Close())
	require.Equal(t, []any{204, `299 - "colour: ignored: it is not a field of a job"`}, []any{answer.StatusCode, answer.Header.Get("Warning")})
	cluster := &site{t: t, url: "http://" + x.master}
	x.until(func() bool { return strings.Contains(cluster.ok("GET", "/frameworks", ""), `"hostname":"127.0.0.1"`) })
}

// A cron is a Chronos in a simulated cluster. The command "sleep N" runs for N seconds.
type cron struct {
	*chronos.Chronos
	t       *testing.T
	cluster *frameworktest.Cluster
	f       *frameworktest.Framework
	state   store.Store
}

func simulate(t *testing.T, cfg frameworktest.Config, roles ...string) *cron {
	cfg.Runs = func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		d, _ := time.ParseDuration(strings.TrimPrefix(task.Command.Value, "sleep ") + "s")
		return max(d, 10*time.Millisecond), offer.Exit{}
	}
	c := &cron{t: t, cluster: frameworktest.New(t, cfg), state: store.Memory()}
	var err error
	c.Chronos, err = chronos.New(chronos.Config{Store: c.state, Framework: framework.Config{Roles: roles}})
	require.NoError(t, err)
	c.f = c.cluster.Start(framework.Config{Name: "chronos", Roles: roles}, c.Chronos)
	c.cluster.Until(time.Minute, c.Leading)
	return c
}

func (c *cron) wait(call func(done func(error))) (err error) {
	answered := false
	call(func(bad error) { err, answered = bad, true })
	c.cluster.Until(time.Minute, func() bool { return answered })
	return err
}

func (c *cron) try(body string) error {
	j := chronos.NewJob("", "")
	require.NoError(c.t, json.Unmarshal([]byte(body), &j))
	return c.wait(func(done func(error)) { c.AddJob(j, done) })
}

func (c *cron) add(body string) { require.NoError(c.t, c.try(body)) }

func (c *cron) job(name string) chronos.Job {
	j, known := c.Job(name)
	require.True(c.t, known)
	return j
}

func TestAsyncJobWithoutReportDoesNotBlockLaterRuns(t *testing.T) {
	c := simulate(t, frameworktest.Config{})
	c.add(input(t, "async"))
	c.cluster.Run(16 * time.Second)
	require.Len(t, c.f.Processes(), 6)
	require.Zero(t, c.job("async-a").MissedCount)
	require.Contains(t, history(t, c.cluster, c.Chronos, "async-a")[0], "FAILURE it did not report its result in time")

	require.NoError(t, c.wait(func(done func(error)) { c.DeleteJob("async-a", done) }))
	c.add(`{"name":"once","command":"true","async":true}`)
	c.cluster.Run(time.Minute)
	require.Equal(t, "1 running", c.Summaries()[0].State, "no later run waits for it")
}

func TestDeleteJobKillsItsTask(t *testing.T) {
	c := simulate(t, frameworktest.Config{})
	c.add(`{"name":"long","command":"sleep 9000"}`)
	c.cluster.Until(time.Minute, func() bool { return c.cluster.Running() == 1 })
	require.NoError(t, c.wait(func(done func(error)) { c.DeleteJob("long", done) }))
	c.cluster.Until(time.Minute, func() bool { return c.cluster.Running() == 0 })
}

func TestFullStoreRefusesOnlyNewJobs(t *testing.T) {
	const jobs, runs = 12, 40 // more history than the reserved room holds
	c := simulate(t, frameworktest.Config{})
	job := func(n int, more string) string {
		return fmt.Sprintf(`{"name":"job%d","command":"true","schedule":"* * * * *"%s}`, n, more)
	}
	for n := range jobs {
		c.add(job(n, ""))
	}
	storetest.Fill(t, c.state, func(done func() bool) { c.cluster.Until(time.Minute, done) })
	c.cluster.Run(runs*time.Minute + 5*time.Second)
	for _, j := range c.Jobs() {
		require.GreaterOrEqual(t, int(j.SuccessCount), runs, j.Name)
		require.Zero(t, j.MissedCount, j.Name)
	}
	refusal := c.try(job(jobs, ""))
	require.ErrorContains(t, refusal, "full")
	require.Equal(t, offer.ReasonLimitReached, refusal.(*chronos.Error).Reason)
	storetest.Fill(t, c.state, func(done func() bool) { c.cluster.Until(time.Minute, done) })
	c.add(job(0, `,"disabled":true`))
}

// The answer to a GET has the lease that the old schedule gave.
func TestLease_WarnsBeyondThePeriod(t *testing.T) {
	x := startIdleSite(t, chronos.Config{})
	post := func(body string) string {
		answer, err := http.Post(x.url+"/scheduler/iso8601", "application/json", strings.NewReader(body))
		require.NoError(t, err)
		require.NoError(t, answer.Body.Close())
		require.Equal(t, 204, answer.StatusCode)
		return answer.Header.Get("Warning")
	}
	stored := func() string {
		text, err := json.Marshal(x.job("a"))
		require.NoError(t, err)
		return string(text)
	}
	require.Empty(t, post(`{"name":"a","command":"true","schedule":"R/2040-01-01T00:00:00Z/P1D"}`))
	require.Empty(t, post(stored()))

	edited := strings.Replace(stored(), "/P1D", "/PT30S", 1)
	const warning = "lease: PT600S is longer than the period, PT30S"
	require.Contains(t, x.ok("POST", "/scheduler/plan", edited), warning)
	require.Contains(t, post(edited), warning)
	require.Equal(t, "PT600S", x.job("a").Lease)
	require.Empty(t, post(`{"name":"a","command":"true","schedule":"R/2040-01-01T00:00:00Z/PT10S"}`), "it states none")
}

// meros apply sends only a job whose plan shows a change.
func TestPlan_ShowsArgumentsThatBeginToCount(t *testing.T) {
	x := startIdleSite(t, chronos.Config{})
	const text = `{"name":"a","command":"ls","arguments":["-l"],"schedule":"0 0 1 1 *"}`
	j := chronos.NewJob("", "")
	require.NoError(t, json.Unmarshal([]byte(text), &j))
	require.NoError(t, chronos.AddUnmarkedJob(x.c, j))
	effective := func() []string {
		var plan struct{ Before chronos.Job }
		require.NoError(t, json.Unmarshal([]byte(x.ok("POST", "/scheduler/plan", text)), &plan))
		return plan.Before.Arguments
	}

	x.ok("PATCH", "/scheduler/job/a", `{"disabled":true}`)
	require.Empty(t, effective())
	require.Equal(t, j.Arguments, x.job("a").Arguments)

	x.ok("POST", "/scheduler/iso8601", text)
	require.Equal(t, j.Arguments, effective())
}

func TestPlan_ListsUnknownFields(t *testing.T) {
	x := startIdleSite(t, chronos.Config{})
	const text = `{"name":"a","command":"ls","schedule":"0 0 1 1 *","comment":"passes","shedule":1,"zebra":2}`
	var plan struct{ UnknownFields json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(x.ok("POST", "/scheduler/plan", text)), &plan))
	require.JSONEq(t, `[{"path":"shedule","meant":"schedule"}, {"path":"zebra"}]`, string(plan.UnknownFields))
}
