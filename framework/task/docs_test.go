package task_test

import (
	"context"
	"database/sql"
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
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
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

var totalWords = task.Func("total-words", func(ctx context.Context, chapters []string) (int, error) {
	var children []*task.Child[int]
	for i, text := range chapters {
		children = append(children, wordCount.Start(ctx, fmt.Sprint("chapter-", i), text))
	}
	counts, err := task.WaitAll(children...)
	if err != nil {
		return 0, err
	}
	total := 0
	for _, n := range counts {
		total += n
	}
	return total, nil
})

var copyRows = task.Func("copy-rows", func(ctx context.Context, rows int64) (int64, error) {
	var next int64
	if _, err := task.LoadCheckpoint(ctx, &next); err != nil {
		return 0, err
	}
	for ; next < rows; next++ {
		task.Logger(ctx).Debug("copying", "row", next)
		task.Progress(ctx, next+1, rows, "copying")
		if err := task.SaveCheckpoint(ctx, next+1); err != nil {
			return 0, err
		}
	}
	return next, nil
})

var database = task.Setup(func(ctx context.Context) (*sql.DB, error) {
	return sql.Open("pgx", os.Getenv("DATABASE_URL"))
})

func TestTotalWords(t *testing.T) {
	var run task.Inline
	total, err := totalWords.RunInline(t.Context(), &run, "book", []string{"to be", "or not to be"})
	require.NoError(t, err)
	require.Equal(t, 6, total)
	require.Equal(t, "word-count", run.Calls["book:chapter-1"].Function)
}

func TestDocsSnippetOfSchedulesRuns(t *testing.T) {
	t.Parallel()
	nightly, err := wordCount.Schedule(task.Schedule{Cron: "30 2 * * *"}, "every night")
	if err != nil {
		log.Fatal(err)
	}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), Schedules: []job.Periodic{nightly}})
	require.NoError(t, err)

	lead(t, clustertest.Start(t, clustertest.Config{}), jobs)
	require.Equal(t, []string{"word-count"}, scheduleNames(t, jobs))
}

func TestDocsSnippetsOfJobsRun(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	var err error
	err = wordCount.At(time.Now().Add(time.Hour)).Submit(ctx, jobs, "later", "not yet")
	require.NoError(t, err)
	err = wordCount.Periodic(ctx, jobs, task.Schedule{Name: "digest-ann", Cron: "0 7 * * *"}, "Ann's news")
	require.NoError(t, err)
	firstWord := func(text string) string { return strings.SplitN(text, " ", 2)[0] }
	polite := wordCount.LimitBy(firstWord, launcher.Limit{Running: 2, Starts: 100, Per: time.Minute})
	_, err = polite.Call(ctx, jobs, "", "to be")
	require.NoError(t, err)
	rows, err := copyRows.Call(ctx, jobs, "", 3)
	require.NoError(t, err)
	require.EqualValues(t, 3, rows)
	_, err = database.Get(ctx)
	require.ErrorContains(t, err, `unknown driver "pgx"`)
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
		if strings.HasPrefix(string(block[1]), "package main\n") {
			continue // TestDocsPrograms runs it
		}
		require.Contains(t, flat(source), flat(block[1]))
	}
}
