package slave

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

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
