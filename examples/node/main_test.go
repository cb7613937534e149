//go:build integration

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(primes))
	if len(os.Args) > 1 && os.Args[1] == "-dir" { // the test binary as a node
		testenv.ExitWithParent()
		main()
		return
	}
	os.Exit(m.Run())
}

// A cluster is three processes of the example.
type cluster struct {
	t *testing.T
	*harness.Cluster
	program     string
	listen, api [3]string
	nodes       [3]*proc.Process
}

func startCluster(t *testing.T, program string) *cluster {
	c := &cluster{t: t, Cluster: harness.New(t), program: program}
	for i := range 3 {
		c.listen[i], c.api[i] = harness.Address(t), harness.Address(t)
	}
	for i := range 3 {
		c.start(i)
	}
	t.Cleanup(func() { // in good order, so that each node removes its tasks' cgroups
		for _, n := range c.nodes {
			_ = n.Signal(os.Interrupt)
			n.Wait()
		}
	})
	return c
}

func (c *cluster) path(i int) string { return filepath.Join(c.Dir, fmt.Sprint(i)) }

func (c *cluster) start(i int) {
	n := exec.Command(c.program, "-dir", c.path(i), "-listen", c.listen[i], "-masters", strings.Join(c.listen[:], ","), "-http", c.api[i])
	n.Env = append(os.Environ(), testenv.ParentEnv())
	c.nodes[i] = c.MustStart(c.t, fmt.Sprint(i), harness.Local, n)
}

func (c *cluster) kill(i int) { c.nodes[i].Kill() }

// put sends a job to node i, and to the next node whenever one does not answer.
func (c *cluster) put(i int, id, input string) (status int, answer string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*testenv.Timeout)
	defer cancel()
	for ; ctx.Err() == nil; i++ {
		req, _ := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+c.api[i%3]+"/jobs/"+id, strings.NewReader(input))
		if resp, err := http.DefaultClient.Do(req); err == nil {
			body, err := io.ReadAll(resp.Body)
			if _ = resp.Body.Close(); err == nil {
				return resp.StatusCode, string(body)
			}
		}
		time.Sleep(10 * time.Millisecond) // between retries
	}
	return 0, "no node answered"
}

// result runs job number n, whose range starts at 1000n.
func (c *cluster) result(node, n int) (out Count) {
	status, answer := c.put(node, fmt.Sprint("job-", n), fmt.Sprintf(`{"from": %d, "to": %d}`, 1000*n, 1000*n+1000))
	if assert.Equal(c.t, http.StatusOK, status, "job %d: %s", n, answer) {
		assert.NoError(c.t, json.Unmarshal([]byte(answer), &out))
	}
	return out
}

// runs reads from the sandboxes which executions there were of each job.
func (c *cluster) runs() map[int][]string {
	runs := map[int][]string{}
	_ = filepath.WalkDir(c.Dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "stdout" && d.Type().IsRegular() {
			text, _ := os.ReadFile(path)
			for line := range strings.Lines(string(text)) {
				from, run := 0, ""
				if _, err := fmt.Sscanf(line, "counting from %d in run %s", &from, &run); err == nil {
					runs[from/1000] = append(runs[from/1000], run)
				}
			}
		}
		return nil
	})
	return runs
}

// Each node in turn gets SIGKILL and is started again while clients keep sending jobs.
func TestEveryJobRunsOnceWhileNodesAreKilled(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	c := startCluster(t, self)

	var results sync.Map
	var next, finished atomic.Int64
	var enough atomic.Bool
	var clients sync.WaitGroup
	stopClients := func() {
		enough.Store(true)
		clients.Wait()
	}
	defer stopClients()
	for client := range 3 {
		clients.Go(func() {
			for !enough.Load() && !t.Failed() {
				n := int(next.Add(1) - 1)
				done := make(chan struct{})
				clients.Go(func() {
					defer close(done)
					results.Store(n, c.result(client+n, n))
					finished.Add(1)
				})
				select {
				case <-done:
				case <-time.After(2 * time.Second): // a job on the killed node ends only after its restart
				}
			}
		})
	}
	progress := func(when string) {
		goal, began := finished.Load()+6, time.Now()
		defer func() { t.Log(when, time.Since(began)) }()
		testenv.Eventually(t, "jobs finish "+when, func() bool { return finished.Load() >= goal || t.Failed() })
	}
	progress("at the start")
	for i := range 3 {
		c.kill(i)
		progress(fmt.Sprint("without node ", i))
		c.start(i)
		progress(fmt.Sprint("after the restart of node ", i))
	}
	stopClients()

	results.Range(func(n, first any) bool {
		for node := range 3 {
			require.Equal(t, first, c.result(node, n.(int)), "job %d at node %d", n, node)
		}
		return true
	})
	runs := c.runs() // on a nearly full disk, slaves delete some sandboxes
	require.NotEmpty(t, runs)
	for n, ran := range runs {
		first, _ := results.Load(n)
		require.Equal(t, []string{first.(Count).Run}, ran, "job %d", n)
	}
	require.Equal(t, 168, c.result(0, 0).Primes)

	status, answer := c.put(0, "job-0", `{"from": 1, "to": 2}`)
	require.Equal(t, http.StatusConflict, status, answer)
	_, answer = c.put(0, "backwards", `{"from": 2, "to": 1}`)
	require.Contains(t, answer, "to 1 is less than from 2")
	resp, err := http.Get("http://" + c.api[0] + "/debug/vars")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusNotFound, resp.StatusCode, "expvar would show the command line")
	t.Logf("%d jobs", finished.Load())
}

func TestClusterCodeHasAtMost50Lines(t *testing.T) {
	text, err := os.ReadFile("main.go")
	require.NoError(t, err)
	_, code, found := strings.Cut(string(text), "\n)\n") // after the imports
	require.True(t, found)
	require.LessOrEqual(t, strings.Count(code, "\n"), 50)
}
