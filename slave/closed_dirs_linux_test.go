//go:build integration

package slave

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

const usesHome = "mktemp && touch ~/a"

func startSlaveIn(t *testing.T, dir string) *scriptedMaster {
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Leave: true})
	<-s.Ready()
	return m
}

func TestClosedDirs_AnEmptyWorkDirIsOpened(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	dir := workDir(t)
	require.NoError(t, os.Mkdir(dir, 0o700))

	m := startSlaveIn(t, dir)
	m.send(launch(command("t-1", usesHome)))
	m.state("t-1", offer.Running)
	m.state("t-1", offer.Finished)
}

func TestClosedDirs_OthersAreReported(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	dir := workDir(t)
	parent := filepath.Dir(dir)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "content"), 0o700))
	require.NoError(t, os.Chmod(parent, 0o700))
	repair := "chmod o+x " + parent + " " + dir

	m := startSlaveIn(t, dir)
	m.awaitProblem("slave-dir-closed")
	isClosed := func(p offer.Problem) bool { return p.Code == "slave-dir-closed" }
	problems := m.pong.Load().Problems
	_, advice, _ := strings.Cut(problems[slices.IndexFunc(problems, isClosed)].Advice, ": ")
	require.Equal(t, repair, advice)

	task := executorTask("t-1", "")
	task.Executor.Command = &offer.Command{Value: "/proc/self/exe", Environment: task.Executor.Command.Environment[:1]}
	m.send(executorLaunch(task))
	st := m.state("t-1", offer.Failed)
	require.Equal(t, offer.ReasonContainerLaunchFailed, st.Reason, st.Message)
	require.Contains(t, st.Message, "sock: permission denied")
	require.Contains(t, st.Message, repair)

	require.NoError(t, exec.Command("sh", "-c", advice).Run())
	testenv.Eventually(t, "the problem ends", func() bool { return !slices.ContainsFunc(m.pong.Load().Problems, isClosed) })
	m.send(launch(command("t-2", usesHome)))
	m.state("t-2", offer.Running)
	m.state("t-2", offer.Finished)
}
