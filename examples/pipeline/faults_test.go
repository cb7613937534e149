package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	slaveDir     = "PIPELINE_TEST_SLAVE_DIR"
	slaveMasters = "PIPELINE_TEST_SLAVE_MASTERS"
	coldStrips   = "PIPELINE_TEST_COLD_STRIPS"
	// The next release is the test binary with this text appended.
	releaseMark = "next release"
)

// applyRelease makes the next release add a field to the input of each strip.
func applyRelease() {
	if os.Getenv(coldStrips) != "" {
		strip = strip.With(task.Options{Resources: options.Resources})
	}
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		return
	}
	defer f.Close()
	size, _ := f.Seek(0, 2)
	tail := make([]byte, len(releaseMark))
	if _, _ = f.ReadAt(tail, size-int64(len(tail))); string(tail) == releaseMark {
		houseStyle = " .oO@"
	}
}

func runSlave() {
	testenv.ExitWithParent()
	cfg := meros.Config{Dir: os.Getenv(slaveDir), Masters: strings.Split(os.Getenv(slaveMasters), ","), NoMaster: true}
	cfg.Slave.Isolators, cfg.Slave.Resources, cfg.Slave.DiskHeadroom = []string{"process"}, resource.Must("cpus:2;mem:1024"), -1
	cfg.Slave.FunctionEnvironment = []offer.Variable{{Name: coldStrips, Value: "1"}}
	node, err := meros.New(cfg)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		<-node.Ready()
		fmt.Println("ready")
	}()
	log.Fatal(node.Run(context.Background()))
}

// While a poster waits for its approval, the leading master and the leading launcher are killed, its
// slave dies for good, and another slave joins with the next release.
func TestPoster_SurvivesFailoverDeadSlaveAndDeploy(t *testing.T) {
	testenv.Integration(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*testenv.Timeout)
	defer cancel()
	dir, shared := testenv.WorkDir(t), filestore.Dir(t.TempDir())
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: -1, Configure: func(_ int, cfg *meros.Config) { cfg.Master.Files = shared }})
	startLauncher := func() (*launcher.Launcher, func()) {
		jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		cfg := c.Framework("pipeline")
		cfg.StandBy = true
		ctx, cancel := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_ = jobs.Run(ctx, cfg) // a failure shows in the calls
		}()
		stop := func() {
			cancel()
			<-ended
		}
		t.Cleanup(stop)
		return jobs, stop
	}
	startSlave := func(name, program string) (kill func()) {
		cmd := testenv.Child(slaveDir+"="+filepath.Join(dir, name), slaveMasters+"="+strings.Join(c.Masters(), ","))
		cmd.Path, cmd.Stderr = program, os.Stderr
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		kill = func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
		t.Cleanup(kill)
		_, err = out.Read(make([]byte, 1))
		require.NoError(t, err)
		return kill
	}
	program, err := os.ReadFile("/proc/self/exe")
	require.NoError(t, err)
	nextRelease := filepath.Join(dir, "next")
	require.NoError(t, os.WriteFile(nextRelease, append(program, releaseMark...), 0o755))

	// A worker would outlive a slave that is killed, so each call gets a process.
	poster := poster.With(task.Options{Resources: options.Resources})
	jobs, stopLauncher := startLauncher()
	killSlave := startSlave("old", "/proc/self/exe")
	order := Poster{Customer: "north", Width: 30, Height: 9}
	require.NoError(t, poster.Submit(ctx, jobs, "p", order))
	require.NoError(t, awaitProof(ctx, jobs, "p", new(strings.Builder)))

	killSlave()
	c.Kill(c.Leader())
	stopLauncher()
	jobs, _ = startLauncher()
	startSlave("new", nextRelease)
	require.NoError(t, jobs.SendSignal(ctx, "p", job.Signal{Name: "approval", Payload: []byte(`{"Approved": true}`)}))

	var got strings.Builder
	require.NoError(t, printPoster(ctx, jobs, "p", &got))
	want, err := strip.RunInline(ctx, nil, "", Strip{Poster: order, To: 9})
	require.NoError(t, err)
	require.Equal(t, want, got.String(), "the strips of the first release stand")

	order.Customer, got = "south", strings.Builder{}
	require.NoError(t, poster.Submit(ctx, jobs, "q", order))
	require.NoError(t, jobs.SendSignal(ctx, "q", job.Signal{Name: "approval", Payload: []byte(`{"Approved": true}`)}))
	require.NoError(t, printPoster(ctx, jobs, "q", &got))
	require.Contains(t, got.String(), "@@@", "new posters have the next release's style")
}
