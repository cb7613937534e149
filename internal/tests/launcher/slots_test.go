//go:build integration

package launcher_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestSlots_CommandsAndConsoleFindACall(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) { require.NoError(t, n.Register("calls", l.Serve)) }})
	run := func(args ...string) (string, error) {
		var out bytes.Buffer
		cmd := cli.NewRoot()
		cmd.SetArgs(append(args, "--master", c.Masters()[0]))
		cmd.SetOut(&out)
		cmd.SetErr(io.Discard)
		err := cmd.ExecuteContext(ctx)
		return out.String(), err
	}
	mustRun := func(args ...string) string {
		out, err := run(args...)
		require.NoError(t, err, args)
		return out
	}
	inspect := func(id string) job.Job {
		j, err := l.Inspect(ctx, id)
		require.NoError(t, err)
		return j
	}
	// inSlot repeats a quick call and then a call with this input, until the second gets a slot.
	inSlot := func(prefix string, blocks bool) (id, slot string) {
		round := 0
		testenv.Eventually(t, "a call gets a slot", func() bool {
			round++
			id = fmt.Sprint(prefix, "-", round, "-call")
			_, err := logAndBlock.Call(ctx, l, "", false)
			require.NoError(t, err)
			require.NoError(t, logAndBlock.Submit(ctx, l, id, blocks))
			testenv.Eventually(t, "it begins", func() bool {
				history := inspect(id).History
				return len(history) > 0 && history[0].State != "TASK_STAGING"
			})
			slot = inspect(id).History[0].Slot
			if slot == "" {
				require.NoError(t, l.Cancel(ctx, id))
			}
			return slot != ""
		})
		testenv.Eventually(t, "the master lists the slot", func() bool { return strings.Contains(mustRun("tasks", "--all"), slot+" ") })
		return id, slot
	}

	ended, _ := inSlot("quick", false)
	slow, slot := inSlot("slow", true)
	for _, id := range []string{ended, slow} {
		line := fmt.Sprintf(`^[^\n]*begins function=log-and-block job=%s task=%[1]s\n$`, id)
		require.Regexp(t, line, mustRun("logs", "--call", id))
		require.Regexp(t, line, mustRun("logs", "--call", "--launcher", "calls", "batch:"+id))
	}
	require.Contains(t, mustRun("batch", "show", "--launcher", "calls", slow), slow+" (in "+slot+")")

	t.Run("a slot leads to its call", func(t *testing.T) {
		assert.Regexp(t, `\nCall: +`+slow+` runs now`, mustRun("status", slot))
		assert.Regexp(t, `"call": ?"`+slow+`"`, mustRun("status", "--json", slot))
		_, err := run("logs", slot, "--call")
		require.ErrorContains(t, err, "meros logs "+slow+" --call --launcher calls")
		assert.Contains(t, mustRun("logs", slow, "--call", "--launcher", "calls"), "task="+slow)
	})
	t.Run("a slot that has ended leads to its output", func(t *testing.T) {
		_, endedSlot := inSlot("other", false)
		testenv.Eventually(t, "it ends", func() bool { return strings.Contains(mustRun("status", endedSlot), "TASK_FINISHED") })
		assert.Regexp(t, `\nCall: +none runs now`, mustRun("status", endedSlot))
		_, err := run("logs", endedSlot, "--call")
		require.ErrorContains(t, err, "meros logs "+endedSlot+" --stderr")
		assert.Contains(t, mustRun("logs", endedSlot, "--stderr"), "begins function=log-and-block")
	})
	t.Run("other commands find an attempt", func(t *testing.T) {
		for id, state := range map[string]string{slow: "TASK_RUNNING", ended: "TASK_FINISHED"} {
			out, err := run("status", id)
			assert.NoError(t, err)
			assert.Regexp(t, `^Task: +`+id+`\nSlot: +meros.slot.\S+\nName: +log-and-block\nState: +`+state, out)
			assert.NotContains(t, out, "meros-first-call")
			out, err = run("explain", id)
			assert.NoError(t, err)
			assert.Contains(t, out, "task "+id+": does not wait: it is "+state)
		}

		exec := func(args ...string) error {
			cmd := cli.NewRoot()
			cmd.SetArgs(slices.Concat([]string{"exec", "--no-input", "--master", c.Masters()[0]}, args, []string{"--", "true"}))
			return cmd.ExecuteContext(ctx)
		}
		assert.NoError(t, exec(slow))
		assert.NoError(t, exec(slow, "--launcher", "calls"))
		assert.ErrorContains(t, exec(ended), "has ended")
		assert.ErrorContains(t, exec(ended, "--launcher", "calls"), "has no running task")
	})

	page, err := http.Get("http://" + c.Masters()[0] + "/ui/batchjob?id=" + slow)
	require.NoError(t, err)
	defer http.DefaultClient.CloseIdleConnections()
	defer page.Body.Close()
	html, err := io.ReadAll(page.Body)
	require.NoError(t, err)
	require.Contains(t, string(html), "id="+slot+"&amp;tab=stderr")

	_, err = run("kill", ended)
	require.ErrorContains(t, err, "has already ended")
	mustRun("kill", "--wait", slow)
	testenv.Eventually(t, "its job runs again", func() bool { return inspect(slow).Attempts == 2 })
	_, err = run("kill", "task:"+slow)
	require.ErrorContains(t, err, "has already ended")

	late, err := http.Post("http://"+c.Masters()[0]+"/service/calls/v1/jobs/"+slow+"/requeue?attempt=1", "application/json", nil)
	require.NoError(t, err)
	defer late.Body.Close()
	refusal, err := io.ReadAll(late.Body)
	require.NoError(t, err)
	require.Contains(t, string(refusal), "its attempt 1 is not running")

	require.NoError(t, l.Cancel(ctx, slow))
	_, err = l.Wait(ctx, slow)
	require.NoError(t, err)
}
