package command

import (
	"encoding/json"
	"maps"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
)

func TestJobs_APausedJobStaysPausedThroughApply(t *testing.T) {
	t.Parallel()
	var input struct {
		Jobs   []map[string]any
		Paused string
		Change map[string]any
	}
	text, err := os.ReadFile("testdata/paused-job-a.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &input))

	c := &appsCluster{cluster: startCluster(t, 1, 0)}
	_, c.chronos = c.serve("chronos")
	c.chronos.gets(t, 200, "GET", "/v1/scheduler/jobs", "")
	t.Cleanup(func() { c.chronos.call("DELETE", "/v1/scheduler/job/"+input.Paused, "") })
	run := func(line string) string { return c.sh(0, line+" --chronos "+c.chronos.url) }
	apply := func(change map[string]any) string {
		job := maps.Clone(input.Jobs[0])
		maps.Copy(job, change)
		text, err := json.Marshal(job)
		require.NoError(t, err)
		c.write("job.json", string(text))
		return run("meros apply job.json")
	}
	stored := func() (j chronos.Job) {
		require.NoError(t, json.Unmarshal([]byte(c.chronos.gets(t, 200, "GET", "/v1/scheduler/job/"+input.Paused, "")), &j))
		return j
	}
	const warning = "job billing: warning: stays disabled; to enable it, run: meros jobs resume billing"

	require.NotContains(t, apply(nil), "warning")
	require.Equal(t, "job billing: paused\n", run("meros jobs pause billing"))
	for _, change := range []map[string]any{nil, {"disabled": nil}, input.Change} {
		require.Contains(t, apply(change), warning)
		require.True(t, stored().Disabled)
	}
	require.EqualValues(t, input.Change["mem"], stored().Mem)

	require.Contains(t, run("meros jobs resume billing"), "resumed; its next run is at")
	require.False(t, stored().Disabled)

	require.NotContains(t, apply(map[string]any{"disabled": true}), "warning")
	require.True(t, stored().Disabled)
	require.Contains(t, apply(map[string]any{"Disabled": false}), "warning: false enables the job")
	require.False(t, stored().Disabled)
}
