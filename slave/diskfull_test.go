package slave

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A fullFile writes half of each buffer and fails while its disk is full.
type fullFile struct {
	journalFile
	full *atomic.Bool
}

func (f fullFile) WriteAt(b []byte, offset int64) (int, error) {
	if f.full.Load() {
		n, _ := f.journalFile.WriteAt(b[:len(b)/2], offset)
		return n, syscall.ENOSPC
	}
	return f.journalFile.WriteAt(b, offset)
}

func TestJournalWaitsForRoom(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	j := newJournal(filepath.Join(t.TempDir(), "journal"))
	open := j.open
	j.open = func(path string, flag int) (journalFile, error) {
		f, err := open(path, flag)
		return fullFile{f, &full}, err
	}
	_, err := j.read()
	require.NoError(t, err)
	records := someRecords(3)
	require.NoError(t, j.write(records[:1]))

	full.Store(true)
	require.NoError(t, j.compact(nil), "the journal is kept as it is")
	j.onFull = func(_ context.Context, attempt int, _ error) { full.Store(attempt < 2) }
	require.NoError(t, j.write(records[1:2]))
	require.False(t, full.Load())

	full.Store(true)
	j.onFull = func(context.Context, int, error) { j.cancel() }
	require.ErrorIs(t, j.write(records[2:]), syscall.ENOSPC, "a slave that stops does not wait")
	require.NoError(t, j.close(false))
	loaded, err := loadJournal(j.path)
	require.NoError(t, err)
	require.Equal(t, records[:2], loaded.records)
}

// The disk has 100 MiB, of which each sandbox takes 20.
func TestLaunchDeletesOldestEndedSandboxesUntilItFits(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	dir := workDir(t)
	tasks := filepath.Join(dir, "slaves/s-1/frameworks/f-1/tasks")
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"}, Leave: true,
		MinFreeDisk: -1}, func(s *Slave) { // or the self-check would make room too
		s.collector.usage = func(string) (float64, error) { return 0, nil }
		s.collector.space = func(string) workdir.Space {
			return workdir.Space{Total: 100 << 20, Free: uint64(100-20*len(globbed(tasks+"/*"))) << 20}
		}
	})
	<-s.Ready()
	m.send(launch(sized(command("running", "exec sleep 1000"), "disk:1")))
	m.state("running", offer.Running)
	run := func(id offer.TaskID, resources string) {
		m.send(launch(sized(command(id, "true"), resources)))
		m.state(id, offer.Running)
		m.state(id, offer.Finished)
	}
	for i, id := range []offer.TaskID{"old", "middle", "young"} {
		run(id, "disk:1")
		at := time.Now().Add(time.Duration(i-10) * time.Minute)
		for _, file := range []string{"stdout", "stderr", ""} {
			require.NoError(t, os.Chtimes(filepath.Join(tasks, string(id), file), at, at))
		}
	}
	require.Len(t, globbed(tasks+"/*"), 4)
	run("large", "disk:50")
	require.Equal(t, []string{tasks + "/large", tasks + "/running", tasks + "/young"}, globbed(tasks+"/*"))
	s.stop()
}
