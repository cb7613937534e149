package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/master/client"
)

func TestPrintBatchJob_AdviceForAStuckCall(t *testing.T) {
	show := func(j job.Job) string {
		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.Flags().String("launcher", "orders", "")
		cmd.SetOut(&out)
		require.NoError(t, printBatchJob(cmd, j))
		return out.String()
	}

	t.Run("ParkedWorkflow", func(t *testing.T) {
		out := show(job.Job{ID: "o-1", State: job.BackingOff, Reason: job.ReasonParked})
		require.Contains(t, out, "run: meros batch skip o-1 --launcher orders\n")
		require.Contains(t, out, "a renamed step runs again")
		require.Contains(t, out, "run: meros batch abandon o-1 --launcher orders\n")
	})
	t.Run("RoundAndCheckpoint", func(t *testing.T) {
		require.Regexp(t, `Round: +3\nCheckpoint: +\{"Balance":5\}\n`, show(job.Job{ID: "ann", Round: 3, Checkpoint: []byte(`{"Balance":5}`)}))
	})
	t.Run("ParkedStep", func(t *testing.T) {
		out := show(job.Job{ID: "o-1:ship", Parent: "o-1", State: job.BackingOff, Reason: job.ReasonParked})
		require.NotContains(t, out, "abandon", "the workflow would get an error, and run its clean-ups")
	})
	t.Run("Causes", func(t *testing.T) {
		for cause, want := range map[envelope.ParkCause]string{envelope.ParkedForInput: "run: meros batch retry o-1 --launcher orders\n",
			envelope.ParkedForResult: "run: meros batch retry o-1 --launcher orders\n", envelope.ParkedUnstable: "look for goroutines",
			envelope.ParkedForSignal: "to drop the signal, run: meros batch skip o-1 --launcher orders\n"} {
			for _, j := range []job.Job{{ParkCause: string(cause), Why: "other words"}, {Why: phrase.ParkedFor(cause).String() + ": details"}} {
				j.ID, j.State, j.Reason = "o-1", job.BackingOff, job.ReasonParked
				out := show(j)
				require.Contains(t, out, want)
				require.NotContains(t, out, "roll back")
			}
		}
	})
	t.Run("WorkflowOfAStuckStep", func(t *testing.T) {
		j := job.Job{ID: "o-1", State: job.Suspended, Reason: job.ReasonChildren, Children: map[job.State]int{job.Running: 1}}
		require.NotContains(t, show(j), "Way on")
		j.Children[job.BackingOff] = 1
		require.Contains(t, show(j), "run: meros batch list o-1 --launcher orders\n")
	})
}

func TestBatchShow_DropsItsWarningOnceTheSlaveIsBack(t *testing.T) {
	show := func(slaveState, tasks string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"slaves":[{"id":"s-1","state":%q}],"tasks":[%s]}`, slaveState, tasks)
		}))
		defer server.Close()
		master, err := client.New(client.Config{Masters: []string{server.URL}})
		require.NoError(t, err)
		defer master.Close()

		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.SetOut(&out)
		cmd.SetContext(t.Context())
		unconfirmedKill := phrase.UnconfirmedKill.String()
		j := job.Job{ID: "j", State: job.Cancelled, Error: unconfirmedKill, History: []job.Attempt{{Task: "j", Slave: "s-1", Error: unconfirmedKill}}}
		(&resolver{restSession: &restSession{master: master}, cmd: cmd}).reviewUnconfirmedKills(&j)
		require.NoError(t, printBatchJob(cmd, j))
		return out.String()
	}

	require.Equal(t, 2, strings.Count(show("unreachable", ""), "may still run"))
	require.Equal(t, 2, strings.Count(show("connected", `{"id":"j","state":"TASK_RUNNING"}`), "may still run"))
	require.NotContains(t, show("connected", ""), "may still run")
}
