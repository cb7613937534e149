package node_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
	"github.com/meros-project/meros/offer/resource"
)

// The archives in testdata/v6 to v14 have a backup, its key, and a replica that was restored from it and is
// still on hold. Each was written in a checkout of its release, with this file and TestMain copied into it:
//
//	go test -tags integration . -run StoredHold -write-fixture hold.tar.gz

const (
	// heldName is part of the fixture. No other test is given this port.
	heldName = "127.0.0.1:14855"
	// coldJobs have more input together than the replica keeps in memory.
	coldJobs = 60
)

func coldInput(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%04d", i), 50_000) }

// holdRoom is a workflow. In the fixture it has a clean-up and a finished step, and waits for the
// payment or, if its guest is late, sleeps.
var holdRoom = task.Func("hold-room", func(ctx context.Context, guest string) (int, error) {
	if err := releaseRoom.OnFailure(ctx, "room", guest); err != nil {
		return 0, err
	}
	words, err := countWords.Start(ctx, "count", guest).Wait()
	if err != nil {
		return 0, err
	}
	if strings.HasPrefix(guest, "late") {
		if err := task.Sleep(ctx, "sleep", 365*24*time.Hour); err != nil {
			return 0, err
		}
	}
	_, err = task.WaitSignal[bool](ctx, "payment", "paid", 0)
	return words, err
})

// heldReplica returns the stopped replica of dir, and the options that restore its backup.
func heldReplica(t *testing.T, dir string) (replicas, master.RestoreOptions) {
	testenv.Eventually(t, heldName+" is free", func() bool {
		ln, err := net.Listen("tcp", heldName)
		return err == nil && ln.Close() == nil
	})
	text, err := os.ReadFile(filepath.Join(dir, "key"))
	require.NoError(t, err)
	key, err := backup.ParseKey(text)
	require.NoError(t, err)
	place := filestore.Dir(filepath.Join(dir, "backups"))

	all := newReplicas(t)[:1]
	cfg := &all[0].cfg
	cfg.Dir = filepath.Join(dir, "node")
	cfg.Advertise = heldName
	cfg.Masters = []string{heldName}
	cfg.NoSlave = false
	cfg.Slave = storedConfig(dir).Slave
	cfg.Slave.Isolators = []string{"process"}
	cfg.Backups = master.Backups{Place: place, Keys: key.Public()}
	return all, master.RestoreOptions{From: place, Key: key}
}

func (r *replica) restoreMaster(opts master.RestoreOptions) {
	require.NoError(r.t, os.RemoveAll(filepath.Join(r.stop().cfg.Dir, "master")))
	r.mustRestore(opts)
}

func writeStoredHold(t *testing.T, dir, archive string) {
	key, err := backup.NewKey()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key"), key.Text(), 0o600))
	all, opts := heldReplica(t, dir)
	all[0].cfg.Master.MemoryBudget = 256 << 20
	r, ctx := all.start()[0], t.Context()
	setSecret(t, all.leader())
	require.NoError(t, countWords.Periodic(ctx, r.jobs, task.Schedule{Name: "nightly", Cron: "30 2 * * *"}, "every night"))
	require.NoError(t, r.jobs.PausePeriodic(ctx, "nightly"))
	require.NoError(t, countWords.Periodic(ctx, r.jobs, task.Schedule{Name: "weekly", Every: 7 * 24 * time.Hour}, "every week"))
	for wait, guest := range map[string]string{"sleep": "late Zoë", "paid": "Ann van Dyk"} {
		require.NoError(t, holdRoom.Submit(ctx, r.jobs, wait, guest))
		testenv.Eventually(t, "the workflow waits for "+wait, func() bool {
			j, err := r.jobs.Inspect(ctx, wait)
			return err == nil && strings.Contains(j.Why, wait)
		})
	}
	all.backUp()
	r.restoreMaster(opts)
	r.cfg.Backups = master.Backups{} // the cold values would not compress once they are encrypted
	all.start()
	for i := range coldJobs {
		require.NoError(t, r.jobs.Enqueue(ctx, launcher.Task{Held: true, Task: offer.Task{ID: offer.TaskID(fmt.Sprint(i)),
			Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}, Data: coldInput(i)}}))
	}
	values, _ := filepath.Glob(filepath.Join(r.cfg.Dir, "values", "*"))
	require.NotEmpty(t, values)
	archiveRunningNode(t, dir, archive)
}

func checkStoredHold(t *testing.T, all replicas) {
	jobs := all.start()[0].jobs
	report, err := all.leader().Hold(bounded(t))
	require.NoError(t, err)
	require.True(t, report.OnHold)
	requireReadableSecret(t, all.leader())
	testenv.Eventually(t, "the cluster resumes", func() bool {
		return all.leader().Resume(bounded(t), hold.Resumption{Confirmed: true}) == nil
	})

	schedules, err := jobs.Periodics(bounded(t))
	require.NoError(t, err)
	require.Len(t, schedules, 2)
	require.Equal(t, "30 2 * * *", schedules[0].Cron)
	require.True(t, schedules[0].Status.Paused)
	require.Equal(t, 7*24*time.Hour, schedules[1].Every)

	require.NoError(t, jobs.SendSignal(bounded(t), "paid", job.Signal{Name: "paid", Payload: []byte("true")}))
	require.NoError(t, jobs.Cancel(bounded(t), "sleep"))
	words, err := holdRoom.Wait(bounded(t), jobs, "paid")
	require.NoError(t, err)
	require.Equal(t, 3, words)
	_, err = holdRoom.Wait(bounded(t), jobs, "sleep")
	require.ErrorIs(t, err, task.ErrKilled)
	released, err := releaseRoom.Wait(bounded(t), jobs, "sleep:room~cleanup")
	require.NoError(t, err)
	require.Equal(t, "released the room of late Zoë", released)
}

func TestStoredHold(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	if *writeFixture != "" {
		writeStoredHold(t, testenv.WorkDir(t), *writeFixture)
		return
	}
	for _, version := range []string{"v6", "v7", "v8", "v9", "v10", "v11", "v12", "v13", "v14"} {
		t.Run(version, func(t *testing.T) { openStoredHold(t, version) })
	}
}

func openStoredHold(t *testing.T, version string) {
	open := func(t *testing.T) (replicas, master.RestoreOptions) {
		dir := testenv.WorkDir(t)
		unpackFixture(t, version+"/hold", dir)
		return heldReplica(t, dir)
	}
	t.Run("directory", func(t *testing.T) {
		all, _ := open(t)
		checkStoredHold(t, all)
		for i := range coldJobs {
			j, err := all[0].jobs.Inspect(bounded(t), fmt.Sprint(i))
			require.NoError(t, err)
			require.True(t, bytes.Equal(coldInput(i), j.Input), "job %d", i)
		}
	})
	t.Run("backup", func(t *testing.T) {
		all, opts := open(t)
		all[0].restoreMaster(opts)
		checkStoredHold(t, all)
	})
}
