package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The archive testdata/v7/workflows.tar.gz was written in a checkout of release 7, with this file and
// TestMain copied into it, and with earlierBuild set to true:
//
//	go test . -run StoredWorkflows -write-fixture workflows.tar.gz
const earlierBuild = false

func checkInVersion() int {
	if earlierBuild {
		return 1
	}
	return 2
}

// checkIn is a workflow with a version. The earlier build has a bug that parks the calls of late guests.
var checkIn = task.Func("check-in", func(ctx context.Context, guest string) (string, error) {
	words, err := countWords.Start(ctx, "count", guest).Wait()
	if err != nil {
		return "", err
	}
	if earlierBuild && strings.HasPrefix(guest, "late") {
		panic("the desk is closed")
	}
	_, err = task.WaitSignal[bool](ctx, "arrival", "arrived", 0)
	return fmt.Sprintf("%d words, version %d", words, task.Version(ctx)), err
}).WithVersion(checkInVersion()).ParkOnPanic()

func writeStoredWorkflows(t *testing.T, dir, archive string) {
	n := startStoredNode(t, storedConfig(dir))
	_, err := countWords.Call(n.ctx, n.jobs, "packed", "a plain success is packed")
	require.NoError(t, err)
	require.NoError(t, checkIn.Submit(n.ctx, n.jobs, "parked", "late Zoë"))
	require.NoError(t, checkIn.Submit(n.ctx, n.jobs, "waiting", "Ann van Dyk"))

	testenv.Eventually(t, "the first call is parked", func() bool {
		j, err := n.jobs.Inspect(n.ctx, "parked")
		return err == nil && j.Reason == job.ReasonParked
	})
	testenv.Eventually(t, "the second call waits for its signal", func() bool {
		j, err := n.jobs.Inspect(n.ctx, "waiting")
		return err == nil && strings.Contains(j.Why, "arrived")
	})
	archiveRunningNode(t, dir, archive)
}

// Not parallel: the node takes the default port, as does that of TestStoredNode.
func TestStoredWorkflows(t *testing.T) {
	dir := testenv.WorkDir(t)
	if *writeFixture != "" {
		writeStoredWorkflows(t, dir, *writeFixture)
		return
	}
	unpackFixture(t, "v7/workflows", dir)
	n := startStoredNode(t, storedConfig(dir))

	words, err := countWords.Wait(n.ctx, n.jobs, "packed")
	require.NoError(t, err)
	require.Equal(t, 5, words)

	for id, want := range map[string]string{"parked": "2 words, version 1", "waiting": "3 words, version 1"} {
		require.NoError(t, n.jobs.SendSignal(n.ctx, id, job.Signal{Name: "arrived", Payload: []byte("true")}))
		result, err := checkIn.Wait(n.ctx, n.jobs, id)
		require.NoError(t, err)
		require.Equal(t, want, result)
	}
}
