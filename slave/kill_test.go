package slave

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/stretchr/testify/require"
)

func TestKill_CleanExitOnTheStopSignal(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network})
	take(t, "a registration", m.register)
	// The sleeps are short, because a child that is signalled between fork and exec loses the signal.
	task := command("t-1", `trap "exit 0" TERM; touch trapped; while :; do sleep 0.05; done`)
	task.Kill.Grace = time.Hour
	m.send(launch(task))
	trapped := filepath.Join(m.state("t-1", offer.Running).Container.Sandbox, "trapped")
	require.Eventually(t, func() bool { return len(globbed(trapped)) == 1 }, testenv.Timeout, time.Millisecond)
	m.send(&message.Kill{Framework: "f-1", Task: "t-1"})
	st := take(t, "the task's end", m.updates).Status
	for !st.State.Terminal() {
		st = take(t, "the task's end", m.updates).Status
	}
	require.Equal(t, offer.Killed, st.State)
	require.True(t, st.Exit.Success())
}
