package chronos_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/master/client"
)

func (x *site) client() *chronos.Client {
	masters, err := client.New(client.Config{Masters: []string{x.master}})
	require.NoError(x.t, err)
	x.t.Cleanup(masters.Close)
	return chronos.NewClient(masters, "chronos")
}

func TestEnsureJob_KeepsAJobDisabled(t *testing.T) {
	x, ctx := startSite(t, chronos.Config{DisableAfter: 1}), t.Context()
	jobs := x.client()
	j := chronos.NewJob("a", "false")
	j.Schedule, j.Retries = "R/2100-01-01T00:00:00Z/P1D", 0
	ensure := func() chronos.Job {
		require.NoError(t, jobs.EnsureJob(ctx, j))
		return x.job("a")
	}

	require.NoError(t, jobs.AddJob(ctx, ensure()), "an operator sends it back as it is shown")
	require.NoError(t, jobs.RunNow(ctx, "a", ""))
	x.until(func() bool { return x.job("a").Disabled })
	require.True(t, ensure().Disabled, "by the failure limit")
	j.Command = "true"
	require.False(t, ensure().Disabled, "it was corrected")

	off := x.job("a")
	off.Disabled = true
	require.NoError(t, jobs.AddJob(ctx, off))
	require.True(t, ensure().Disabled, "by an operator")
	j.Command = "echo"
	require.True(t, ensure().Disabled)
	require.Equal(t, "echo", x.job("a").Command)

	require.NoError(t, jobs.AddJob(ctx, j))
	require.False(t, x.job("a").Disabled)
}

func TestEnsureJob_KeepsASimultaneousPause(t *testing.T) {
	x, ctx := startSite(t, chronos.Config{}), t.Context()
	operator := x.client()
	j := chronos.NewJob("a", "old")
	j.Schedule = "R/2100-01-01T00:00:00Z/P1D"
	require.NoError(t, operator.AddJob(ctx, j))

	api := http.StripPrefix("/service/chronos", x.c.Handler())
	pausesBeforeWrite := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/iso8601") {
			assert.NoError(t, operator.PauseJob(ctx, "a"))
		}
		api.ServeHTTP(w, r)
	}))
	defer pausesBeforeWrite.Close()
	masters, err := client.New(client.Config{Masters: []string{pausesBeforeWrite.Listener.Addr().String()}})
	require.NoError(t, err)
	defer masters.Close()

	j.Command = "new"
	require.NoError(t, chronos.NewClient(masters, "chronos").EnsureJob(ctx, j))
	require.True(t, x.job("a").Disabled)
	require.Equal(t, "new", x.job("a").Command)
}

// Earlier releases stored PT60S for a job without an epsilon.
func TestEnsureJob_UnlikeAddJobRepeatsNoOneOffJob(t *testing.T) {
	x, ctx := startSite(t, chronos.Config{}), t.Context()
	jobs := x.client()
	for name, stored := range map[string]string{"new": "", "old": "PT60S"} {
		j := chronos.NewJob(name, "true")
		j.Epsilon = stored
		require.NoError(t, jobs.EnsureJob(ctx, j))
		x.until(func() bool { return x.job(name).Disabled })
		done := x.job(name)

		j.Epsilon = ""
		require.NoError(t, jobs.EnsureJob(ctx, j))
		require.Equal(t, done, x.job(name))
		require.NoError(t, jobs.AddJob(ctx, j))
		x.until(func() bool { return x.job(name).SuccessCount == 2 })
		require.Equal(t, chronos.NoEpsilon, x.job(name).Epsilon)
	}
}

func TestClient_AcceptsAFileThatKeepsAnArchivePacked(t *testing.T) {
	jobs, ctx := startSite(t, chronos.Config{}).client(), t.Context()
	j := chronos.NewJob("a", "true")
	const file = `{"schedule":"R/2100-01-01T00:00:00Z/P1D","fetch":[{"uri":"http://h/a.tgz","extract":false},{"uri":"http://h/b.tgz"}]}`
	require.NoError(t, json.Unmarshal([]byte(file), &j))
	require.NoError(t, jobs.AddJob(ctx, j))
	require.NoError(t, jobs.EnsureJob(ctx, j))

	stored, err := jobs.Job(ctx, "a")
	require.NoError(t, err)
	require.False(t, stored.Fetch[0].Extract)
	require.True(t, stored.Fetch[1].Extract)
}

func TestClient_RefusesAnArchiveThatOmitsExtract(t *testing.T) {
	jobs, ctx := startSite(t, chronos.Config{}).client(), t.Context()
	j := chronos.NewJob("a", "true")
	j.Schedule = "R/2100-01-01T00:00:00Z/P1D"
	omitted := []chronos.Fetch{{URI: "http://h/a.json"}, {URI: "http://h/a.tgz"}}
	j.Fetch = omitted
	require.ErrorContains(t, jobs.AddJob(ctx, j), "fetch[1].extract")

	j.Fetch = []chronos.Fetch{omitted[0], {URI: omitted[1].URI, NoExtract: true}}
	require.NoError(t, jobs.AddJob(ctx, j))
	one, err := jobs.Job(ctx, "a")
	require.NoError(t, err)
	all, err := jobs.Jobs(ctx)
	require.NoError(t, err)
	for _, read := range append(all, one) {
		require.Equal(t, j.Fetch, read.Fetch)
		require.NoError(t, jobs.AddJob(ctx, read))
	}

	j.Fetch = omitted
	require.ErrorContains(t, jobs.EnsureJob(ctx, j), "NoExtract", "although the job is unchanged")
}
