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

// The archive rounds in testdata/v10 was written by the library of release 10:
//
//	go test . -run StoredRounds -write-fixture rounds.tar.gz

// bookDeposit returns a receipt that shows the step's ID, and so its round.
var bookDeposit = task.Func("book-deposit", func(ctx context.Context, amount int) (string, error) {
	return fmt.Sprint(task.ID(ctx), "=", amount), nil
}).With(task.Options{Warm: true})

// savings books one deposit in each round, and waits for its approval. A deposit of 0 ends it.
var savings = task.Workflow("savings", func(ctx context.Context, receipts []string) ([]string, error) {
	deposit, err := task.WaitSignal[int](ctx, "deposit", "deposit", 0)
	if err != nil || deposit.Payload == 0 {
		return receipts, err
	}
	receipt, err := bookDeposit.Start(ctx, "book", deposit.Payload).Wait()
	if err != nil {
		return nil, err
	}
	if _, err := task.WaitSignal[int](ctx, "approval", "approval", 0); err != nil {
		return nil, err
	}
	return nil, task.Continue(ctx, append(receipts, receipt))
}).With(task.Options{Warm: true})

// The stored workflow has continued twice. It has a finished step, an unread signal, and the IDs of
// signals from earlier rounds. Not parallel: the node takes the default port.
func TestStoredRounds(t *testing.T) {
	dir := testenv.WorkDir(t)
	if *writeFixture == "" {
		unpackFixture(t, "v10/rounds", dir)
	}
	n := startStoredNode(t, storedConfig(dir))
	send := func(name string, values ...int) {
		for _, value := range values {
			signal := job.Signal{ID: fmt.Sprint(name, value), Name: name, Payload: fmt.Append(nil, value)}
			require.NoError(t, n.jobs.SendSignal(n.ctx, "ann", signal))
		}
	}
	if *writeFixture != "" {
		require.NoError(t, savings.Submit(n.ctx, n.jobs, "ann", nil))
		send("deposit", 1, 2, 3, 4)
		send("approval", 1, 2)
		testenv.Eventually(t, "the third deposit waits for its approval", func() bool {
			j, _ := n.jobs.Inspect(n.ctx, "ann")
			return strings.Contains(string(j.Input), "=2") && strings.Contains(j.Why, "approval")
		})
		archiveRunningNode(t, dir, *writeFixture)
		return
	}

	send("deposit", 1, 3, 5, 0) // the first two are repeats
	send("approval", 3, 4, 5, 6, 7)
	receipts, err := savings.Wait(n.ctx, n.jobs, "ann")
	require.NoError(t, err)
	require.Equal(t, []string{"ann:book=1", "ann:@1:book=2", "ann:@2:book=3", "ann:@3:book=4", "ann:@4:book=5"}, receipts)
}
