package task_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

var wordCount = task.Func("word-count", func(ctx context.Context, text string) (int, error) {
	if text == "" {
		return 0, errors.New("the text is empty")
	}
	return len(strings.Fields(text)), nil
})

func main() {
	slave.Supervise(task.Funcs(wordCount)) // must come first
	ctx, stop := context.WithCancel(context.Background())
	node, err := meros.New(meros.Config{}) // a cluster of one node
	if err != nil {
		log.Fatal(err)
	}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	if err != nil {
		log.Fatal(err)
	}
	if err := node.Register("words", jobs.Serve); err != nil {
		log.Fatal(err)
	}
	go func() {
		defer stop()
		fmt.Println(wordCount.Call(ctx, jobs, "first", "to be or not to be"))
	}()
	if err := node.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

func Example() {
	main()
	// Output: 6 <nil>
}

func TestDocsSnippetsRun(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	require.NoError(t, wordCount.Submit(ctx, jobs, "first", "to be"))
	require.NoError(t, func() error {
		second, err := wordCount.Task("second", "that is the question")
		if err != nil {
			return err
		}
		second.After = []string{"first"}
		if err := jobs.Enqueue(ctx, second); err != nil {
			return err
		}
		words, err := wordCount.Wait(ctx, jobs, "second")
		require.NoError(t, err)
		require.Equal(t, 4, words)

		quick := wordCount.With(task.Options{
			Warm:      true,
			Resources: resource.Must("cpus:0.25;mem:64"),
			Retry:     &launcher.Retry{Failures: 2},
			Timeout:   time.Minute,
		})
		words, err = quick.Call(ctx, jobs, "", "a short call")
		require.NoError(t, err)
		require.Equal(t, 3, words)

		_, err = quick.Call(ctx, jobs, "", "")
		var failed *task.Error
		if errors.As(err, &failed) {
			fmt.Println(failed.Text) // the text is empty
		}
		require.Equal(t, "the text is empty", failed.Text)
		return nil
	}())
}

func TestDocsSnippetsAreInThisFile(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/functions.md")
	require.NoError(t, err)
	source, err := os.ReadFile("docs_test.go")
	require.NoError(t, err)
	flat := func(b []byte) string { return strings.Join(strings.Fields(string(b)), " ") }
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(page, -1)
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		require.Contains(t, flat(source), flat(block[1]))
	}
}
