package task_test

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
)

var refund = task.Func("refund", func(ctx context.Context, order string) (string, error) {
	approval, err := task.WaitSignal[bool](ctx, "manager", "approval", 48*time.Hour)
	if errors.Is(err, task.ErrNoSignal) || err == nil && !approval.Payload {
		return "refused", nil
	}
	if err != nil {
		return "", err
	}
	if err := task.Sleep(ctx, "cool-off", time.Second); err != nil {
		return "", err
	}
	return order + " approved by " + approval.Sender, nil
}).With(task.Options{Deadline: 72 * time.Hour})

var fastest = task.Func("fastest", func(ctx context.Context, text string) (int, error) {
	children := []*task.Child[int]{wordCount.Start(ctx, "a", text), wordCount.Start(ctx, "b", text)}
	first, err := task.WaitAny(ctx, "race", children...)
	if err != nil {
		return 0, err
	}
	children[1-first].Cancel()
	return children[first].Wait()
})

func TestDocsSnippetsOfWorkflowsRun(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	require.NoError(t, refund.Submit(ctx, jobs, "refund-17", "order 17"))
	err := jobs.SendSignal(ctx, "refund-17", job.Signal{Name: "approval", Payload: []byte("true"), Sender: "ann"})
	require.NoError(t, err)
	words, err := fastest.Call(ctx, jobs, "", "to be")
	require.NoError(t, err)
	require.Equal(t, 2, words)
	out, err := refund.Wait(ctx, jobs, "refund-17")
	require.NoError(t, err)
	require.Equal(t, "order 17 approved by ann", out)

	page, err := os.ReadFile("../../docs/workflows.md")
	require.NoError(t, err)
	source, err := os.ReadFile("workflows_docs_test.go")
	require.NoError(t, err)
	flat := func(b []byte) string { return strings.Join(strings.Fields(string(b)), " ") }
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(page, -1) {
		require.Contains(t, flat(source), flat(block[1]))
	}
}
