package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The archive testdata/v8/marked.tar.gz was written like that of TestStoredWorkflows, in a checkout
// of release 8:
//
//	go test . -run StoredMarkedWorkflows -write-fixture marked.tar.gz

var chargeCard = task.Func("charge-card", func(_ context.Context, guest string) (int, error) {
	if earlierBuild && strings.HasPrefix(guest, "broke") {
		return 0, errors.New("the bank does not answer")
	}
	return len(guest), nil
})

// checkOut is defined with task.Workflow. In the earlier build it panics for late guests.
var checkOut = task.Workflow("check-out", func(ctx context.Context, guest string) (string, error) {
	amount, err := chargeCard.Start(ctx, "charge", guest).Wait()
	if err != nil {
		return "", err
	}
	if earlierBuild && strings.HasPrefix(guest, "late") {
		panic("the desk is closed")
	}
	_, err = task.WaitSignal[bool](ctx, "key", "returned", 0)
	return fmt.Sprint("paid ", amount), err
})

func writeStoredMarkedWorkflows(t *testing.T, dir, archive string) {
	n := startStoredNode(t, storedConfig(dir))
	require.NoError(t, checkOut.Submit(n.ctx, n.jobs, "parked", "late Zoë"))
	require.NoError(t, checkOut.Submit(n.ctx, n.jobs, "retrying", "broke Bo"))
	require.NoError(t, checkOut.Submit(n.ctx, n.jobs, "waiting", "Ann"))

	await := func(id string, reached func(job.Job) bool) {
		testenv.Eventually(t, id, func() bool {
			j, err := n.jobs.Inspect(n.ctx, id)
			return err == nil && reached(j)
		})
	}
	await("parked", func(j job.Job) bool { return j.Reason == job.ReasonParked })
	await("retrying:charge", func(j job.Job) bool { return j.Attempts >= 3 })
	await("waiting", func(j job.Job) bool { return strings.Contains(j.Why, "returned") })
	archiveRunningNode(t, dir, archive)
}

// Not parallel: the node takes the default port.
func TestStoredMarkedWorkflows(t *testing.T) {
	dir := testenv.WorkDir(t)
	if *writeFixture != "" {
		writeStoredMarkedWorkflows(t, dir, *writeFixture)
		return
	}
	unpackFixture(t, "v8/marked", dir)
	n := startStoredNode(t, storedConfig(dir))

	for id, want := range map[string]string{"parked": "paid 9", "retrying": "paid 8", "waiting": "paid 3"} {
		require.NoError(t, n.jobs.SendSignal(n.ctx, id, job.Signal{Name: "returned", Payload: []byte("true")}))
		result, err := checkOut.Wait(n.ctx, n.jobs, id)
		require.NoError(t, err)
		require.Equal(t, want, result)
	}
}
