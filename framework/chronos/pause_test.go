package chronos_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/master/client"
)

func TestPauseJob_ChangesOnlyThatField(t *testing.T) {
	x, ctx := startSite(t, chronos.Config{}), t.Context()
	jobs := x.client()
	x.ok("POST", "/v1/scheduler/iso8601", `{"name":"once","command":"true","schedule":"R1//PT1H"}`)
	x.ok("POST", "/v1/scheduler/iso8601", `{"name":"daily","command":"true","schedule":"R//P1D","notifyOnSuccess":true,"uris":[]}`)
	x.until(func() bool { return x.job("once").Disabled && x.job("daily").SuccessCount == 1 })
	x.ok("POST", "/v1/scheduler/dependency", `{"name":"child","command":"true","parents":["daily"]}`)

	for _, name := range []string{"once", "daily", "child"} {
		before := x.job(name)
		paused := before
		paused.Disabled, paused.NextRun = true, ""
		for range 2 {
			require.NoError(t, jobs.PauseJob(ctx, name))
			require.Equal(t, paused, x.job(name))
		}
		require.ErrorContains(t, jobs.RunNow(ctx, name, ""), "meros jobs resume "+name)
		for range 2 {
			require.NoError(t, jobs.ResumeJob(ctx, name))
			require.Equal(t, before, x.job(name), "a schedule without a start does not begin again")
		}
	}
	require.ErrorIs(t, jobs.PauseJob(ctx, "none"), client.ErrNotFound)
	require.ErrorIs(t, jobs.ResumeJob(ctx, "none"), client.ErrNotFound)
}

func TestResumeJob_EnablesAJobThatFailedTooOften(t *testing.T) {
	x := startSite(t, chronos.Config{DisableAfter: 1})
	x.ok("POST", "/v1/scheduler/iso8601", `{"name":"a","command":"false","schedule":"R//P1D","retries":0}`)
	x.until(func() bool { return x.job("a").Disabled })

	require.NoError(t, x.client().ResumeJob(t.Context(), "a"))
	require.False(t, x.job("a").Disabled)
}

func TestPatch_TakesOnlyDisabled(t *testing.T) {
	x := startIdleSite(t, chronos.Config{})
	x.ok("POST", "/v1/scheduler/iso8601", `{"name":"a","command":"true",`+never+`}`)
	for _, body := range []string{``, `{}`, `true`, `{"disabled":null}`, `{"disabled":"yes"}`, `{"disable":true}`, `{"disabled":true,"async":true}`} {
		status, text := x.call("PATCH", "/v1/scheduler/job/a", body)
		require.Equal(t, http.StatusBadRequest, status, "%s: %s", body, text)
	}
	require.False(t, x.job("a").Disabled)
}

// A sender that has found a job enabled must not undo a pause that came after its check.
func TestAdd_UnlessPaused(t *testing.T) {
	x, ctx := startSite(t, chronos.Config{}), t.Context()
	const path, job = "/v1/scheduler/iso8601", `{"name":"a","schedule":"R/2100-01-01T00:00:00Z/P1D",`
	x.ok("POST", path+"?unlessPaused=true", job+`"command":"first"}`)
	x.ok("POST", path+"?unlessPaused=true", job+`"command":"second"}`)
	require.NoError(t, x.client().PauseJob(ctx, "a"))

	status, answer := x.call("POST", path+"?unlessPaused=true", job+`"command":"third"}`)
	require.Equal(t, http.StatusConflict, status, answer)
	require.True(t, x.job("a").Disabled)
	require.Equal(t, "second", x.job("a").Command)
	status, answer = x.call("POST", path+"?unlessPaused=ture", job+`"command":"third"}`)
	require.Equal(t, http.StatusBadRequest, status, answer)

	x.ok("POST", path+"?unlessPaused=true", job+`"command":"third","disabled":true}`)
	x.ok("POST", path, job+`"command":"third"}`)
	require.False(t, x.job("a").Disabled)
}
