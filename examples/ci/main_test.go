//go:build integration

package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/examples/internal/demotest"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(serveSite))
	os.Exit(m.Run())
}

var sample = Pipeline{Steps: []Step{
	{Name: "build", Run: `mkdir out; echo "$COMMIT" | tee out/index.html; test "$COMMIT" != slow || sleep 600`, Outputs: []string{"out"}},
	{Name: "test", Run: "test -s out/index.html", Needs: []string{"build"}},
	{Name: "publish", Run: "cp -r out site", Needs: []string{"build", "test"}, Outputs: []string{"site"}},
}}

func TestPipeline_Refusals(t *testing.T) {
	last := Step{Name: "publish", Run: "true", Outputs: []string{"site"}}
	for want, spec := range map[string]Pipeline{
		"ttl: -1s":           {TTL: -time.Second, Steps: []Step{last}},
		"steps: there are 0": {},
		"steps[0].outputs":   {Steps: sample.Steps[:1]},
		"steps[1].name":      {Steps: []Step{last, last}},
		"steps[0].needs":     {Steps: sample.Steps[1:]},
	} {
		require.ErrorContains(t, validatePipeline(nil, &spec), want)
	}
}

func TestPipeline_Simulated(t *testing.T) {
	slow := func(r *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
		return time.Duration(1+r.IntN(20)) * time.Second, offer.Exit{}
	}
	cfg := demotest.Config()
	cfg.Cluster.Runs = slow
	controllertest.Run(t, pipelineKind, cfg, func(c *controllertest.Cluster[Pipeline, History]) {
		c.Apply("main", sample)
		pushOne := func() { c.Send("main", push, "", "commit") }
		c.Trouble(5*time.Minute, pushOne, pushOne, pushOne, pushOne, pushOne)
		for range keptRuns {
			pushOne()
		}
		c.Eventually("the last run passes, and nothing else runs", func() bool {
			return c.Object("main").Status.Runs[0] == Run{keptRuns + 5, "commit", "passed"} && len(c.Live("main")) == 0
		})
		require.Len(t, c.Object("main").Status.Runs, keptRuns)
		c.Eventually("older runs leave no record", func() bool { return c.Tasks("main")[0].Revision == "6" })
	})
}

func TestPipeline_SupersededRunKeepsItsLog(t *testing.T) {
	long := func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Hour, offer.Exit{} }
	cfg := controllertest.Config{Cluster: frameworktest.Config{Runs: long}}
	controllertest.Run(t, pipelineKind, cfg, func(c *controllertest.Cluster[Pipeline, History]) {
		c.Apply("main", sample)
		for _, commit := range []string{"one", "two"} {
			c.Send("main", push, "", commit)
			c.Run(time.Minute)
		}
		require.Equal(t, []Run{{2, "two", ""}, {1, "one", "superseded"}}, c.Object("main").Status.Runs)
		require.Len(t, c.Live("main"), 1)
		require.NotEmpty(t, c.Tasks("main")[0].Log().Stored)
	})
}

func TestPreview_Simulated(t *testing.T) {
	controllertest.Run(t, previewKind, demotest.Config(), func(c *controllertest.Cluster[Preview, controller.Rollout]) {
		c.Trouble(time.Minute, func() { c.Apply("main", Preview{Files: "meros-file:site", Expires: c.Now().Add(30 * time.Minute)}) })
		c.Run(25 * time.Minute)
		require.True(t, c.Object("main").Status.Done)
		c.Run(10 * time.Minute)
		require.True(t, c.Object("main").Deleted)
		require.Empty(t, c.Live("main"))
	})
}

// The simulation has one kind and no Lead, so the whole product needs real nodes.
func TestEdge_ShowsLogsAndPreviews(t *testing.T) {
	address := harness.Address(t)
	var err error
	var pipelines *Pipelines
	var previews *Previews
	clustertest.Start(t, clustertest.Config{Slaves: 1, Setup: func(i int, node *meros.Node) {
		if i == 0 {
			pipelines, previews, err = register(node, address)
		}
	}})
	require.NoError(t, err)
	testenv.Eventually(t, "the edge listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})

	open := func(path string) *http.Response {
		answer, err := http.Get("http://" + address + path)
		require.NoError(t, err)
		return answer
	}
	read := func(answer *http.Response) string {
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		return fmt.Sprint(answer.StatusCode, " ", string(body))
	}
	pushCommit := func(commit string) { require.NoError(t, push.Send(t.Context(), pipelines, "main", "", commit)) }
	isRolledOut := func(generation int64) bool {
		o, err := previews.Get(t.Context(), "main")
		return err == nil && o.Observed == generation && o.Status.Done
	}

	_, err = pipelines.Apply(t.Context(), "main", sample)
	require.NoError(t, err)
	pushCommit("slow")
	testenv.Eventually(t, "the first step has a record", func() bool {
		tasks, err := pipelines.Tasks(t.Context(), "main")
		return err == nil && len(tasks) > 0
	})
	followed := open("/logs/main/1-build")
	pushCommit("one")
	require.Equal(t, "200 slow\n", read(followed), "the log ends with its superseded step")
	require.Contains(t, read(open("/logs/main/1-test")), "404")

	testenv.Eventually(t, "the preview serves", func() bool { return read(open("/previews/main/")) == "200 one\n" })
	require.Equal(t, "200 slow\n", read(open("/logs/main/1-build")))

	pushCommit("two")
	testenv.Eventually(t, "the old copies have ended", func() bool {
		for range 20 {
			require.Contains(t, []string{"200 one\n", "200 two\n"}, read(open("/previews/main/")), "an update loses no request")
		}
		return isRolledOut(2)
	})
	require.Equal(t, "200 two\n", read(open("/previews/main/")))
}
