package launcher_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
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
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func docsRegister(node *meros.Node, out **launcher.Launcher) error {
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	if err != nil {
		return err
	}
	*out = jobs
	return node.Register("jobs", jobs.Serve)
}

func docsPeriodic() (*launcher.Launcher, error) {
	nightly := launcher.Task{Task: offer.Task{Name: "backup", Resources: resource.Must("cpus:1;mem:256"),
		Command: &offer.Command{Shell: true, Value: "echo backing up"}}}
	nightly.Deadline = 6 * time.Hour
	backup := job.Periodic{Name: "backup", Cron: "30 2 * * *", Zone: "Europe/Berlin", Overlap: job.OverlapSkip, Task: nightly}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), Schedules: []job.Periodic{backup}})
	return jobs, err
}

func docsRepair(ctx context.Context, jobs *launcher.Launcher) error {
	failed := job.Filter{States: []job.State{job.Failed}, Since: time.Now().Add(-24 * time.Hour)}
	page, err := jobs.List(ctx, job.Query{Filter: failed})
	if err != nil {
		return err
	}
	for _, j := range page.Jobs {
		fmt.Println(j.ID, j.Attempts, j.Error)
	}
	_, err = jobs.RetryAll(ctx, failed)
	return err
}

// The code of docs/launcher.md is in this file, and runs on the leading and on a stand-by instance.
func TestDocs(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/launcher.md")
	require.NoError(t, err)
	source, err := os.ReadFile("docs_test.go")
	require.NoError(t, err)
	words := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		if strings.HasPrefix(block[1], "package main\n") {
			continue // TestDocsPrograms runs it
		}
		require.Contains(t, words(string(source)), words(block[1]))
	}

	_, err = docsPeriodic()
	require.NoError(t, err)

	var jobs [2]*launcher.Launcher
	c := clustertest.Start(t, clustertest.Config{Slaves: 2, Setup: func(i int, n *meros.Node) { require.NoError(t, docsRegister(n, &jobs[i])) }})
	for _, l := range jobs {
		require.NoError(t, docsRepair(t.Context(), l))
	}

	submission := regexp.MustCompile("(?s)```json\n(.*?)```").FindStringSubmatch(string(page))[1]
	for _, master := range c.Masters() {
		answer, err := http.Post("http://"+master+"/service/jobs/v1/jobs", "application/json", strings.NewReader(submission))
		require.NoError(t, err)
		body, _ := io.ReadAll(answer.Body)
		require.NoError(t, answer.Body.Close())
		require.JSONEq(t, `{"ids": ["fetch-17", "resize-17"]}`, string(body))
	}
	http.DefaultClient.CloseIdleConnections()
	var last job.Job
	for last, err = range jobs[1].Watch(t.Context(), "fetch-17") {
		require.NoError(t, err)
	}
	require.Equal(t, job.Succeeded, last.State)
}
