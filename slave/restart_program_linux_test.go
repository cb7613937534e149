//go:build integration

package slave

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func TestRestart_SupervisorsShareOneCopyOfTheProgram(t *testing.T) {
	testenv.Root(t) // to look at the supervisors
	t.Parallel()
	m := newMaster(t, transport.TCP(), "127.0.0.1:0", 1)
	dir := workDir(t)
	var programs []os.FileInfo
	for round := range 3 {
		child := startChild(t, dir, m.address)
		take(t, "a registration", m.register)
		id := offer.TaskID(fmt.Sprint("t-", round))
		m.send(launch(command(id, "sleep 1000")))
		st := take(t, "running", m.updates).Status
		for st.TaskID != id {
			st = take(t, "running", m.updates).Status
		}
		require.Equal(t, offer.Running, st.State)
		supervisor, err := proctree.Parent(st.Container.PID)
		require.NoError(t, err)
		program, err := os.Stat(fmt.Sprintf("/proc/%d/exe", supervisor.PID))
		require.NoError(t, err)
		programs = append(programs, program)
		require.True(t, os.SameFile(programs[0], program))
		require.NoError(t, child.Process.Kill())
		_ = child.Wait()
		m.drainRegistrations()
	}
	startChild(t, dir, m.address)
	take(t, "a registration", m.register)
	m.send(&message.FrameworkShutdown{Framework: "f-1"})
	for ended := map[offer.TaskID]bool{}; len(ended) < len(programs); {
		if st := take(t, "an end", m.updates).Status; st.State.Terminal() {
			ended[st.TaskID] = true
		}
	}
}
