package jobfiles

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

func endOf(s *Store, container string) slavecore.Exited {
	ev, reported := slavecore.Exited{Container: container, Known: true}, make(chan struct{})
	s.AfterStoring(&ev, func() { close(reported) })
	<-reported
	return ev
}

func TestRanks_FailOnlyForWhatTheyHaveWritten(t *testing.T) {
	r, sandbox := newInputRig(t), t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(sandbox, name), []byte(text), 0o644))
	}
	write("fetched.csv", "a")
	command := &offer.Command{Environment: []offer.Variable{{Name: jobvars.Unstored, Value: `["*","missing"]`}, {Name: jobvars.Script, Value: "true"}}}
	require.NoError(t, r.s.Ranks().(isolation.Provider).Provide(t.Context(), &isolation.Spec{Container: "c", Sandbox: sandbox, Command: command}, nil))
	restarted := Open(r.s.env)
	defer restarted.Close()

	write("job.sh", "true")
	write("stdout", "text")
	require.NoError(t, os.Mkdir(sandbox+"/results", 0o755))
	require.Equal(t, slavecore.Exited{Container: "c", Known: true}, endOf(restarted, "c"))

	write("sum", "1234") // as long as the script
	require.Contains(t, endOf(restarted, "c").Message, `"sum"`)
	require.NoError(t, os.Remove(sandbox+"/sum"))

	write("results/part-1", "")
	ev := endOf(restarted, "c")
	require.Equal(t, offer.ReasonCommandExecutorFailed, ev.Reason)
	require.Contains(t, ev.Message, `"results/part-1"`)

	restarted.Kill("c")
	ev = endOf(restarted, "c")
	require.Equal(t, offer.ReasonNone, ev.Reason, "a drain must stay the cause")
	require.False(t, ev.Known)
	require.Contains(t, string(ev.Result), jobvars.UnstoredPrefix)

	restarted.Forget("c")
	require.NoFileExists(t, filepath.Join(restarted.ranksDir(), "c"))
}

func TestRanks_StoredFormat(t *testing.T) {
	r := newInputRig(t)
	require.NoError(t, os.CopyFS(r.s.ranksDir(), os.DirFS("testdata/ranks")))
	r.s.loadRanks()
	require.Equal(t, &rankWatch{Sandbox: "/", Outputs: []string{"part-*"}, Provided: map[string]fileStamp{"part-in": {3, 1600000000000000000}}, Script: "echo rank"},
		r.s.rankOf("c"))
}
