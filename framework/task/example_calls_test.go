package task_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
)

// workQueue stands for a launcher with a store that is registered on a node, as in docs/functions.md.
var workQueue *launcher.Launcher

// One node submits a call, and any node can collect its result.
func ExampleFunction_Submit() {
	ctx := context.Background()
	if err := wordCount.Submit(ctx, workQueue, "essay-17", "to be or not to be"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(wordCount.Wait(ctx, workQueue, "essay-17"))
}

// The program declares its schedules. A deploy that lacks one removes it.
func ExampleFunction_Schedule() {
	hourly, err := wordCount.Schedule(task.Schedule{Every: time.Hour}, "every hour")
	if err != nil {
		log.Fatal(err)
	}
	workQueue, err = launcher.New(launcher.Config{Store: store.InCluster(), Schedules: []job.Periodic{hourly}})
	if err != nil {
		log.Fatal(err)
	}
}

// A customer asks for a daily call, which goes on until Launcher.DeletePeriodic.
func ExampleFunction_Periodic() {
	daily := task.Schedule{Name: "digest-ann", Cron: "0 7 * * *"}
	if err := wordCount.Periodic(context.Background(), workQueue, daily, "Ann's news"); err != nil {
		log.Fatal(err)
	}
}

// At most two calls of each author run at once, across the cluster.
func ExampleFunction_LimitBy() {
	author := func(text string) string {
		name, _, _ := strings.Cut(text, ":")
		return name
	}
	limited := wordCount.LimitBy(author, launcher.Limit{Running: 2})
	fmt.Println(limited.Call(context.Background(), workQueue, "", "Hamlet: to be or not to be"))
}

// A parent starts a child for each chapter, and waits for all of them.
func ExampleWaitAll() {
	perChapter := task.Func("words-per-chapter", func(ctx context.Context, chapters []string) ([]int, error) {
		var children []*task.Child[int]
		for i, text := range chapters {
			children = append(children, wordCount.Start(ctx, fmt.Sprint("chapter-", i), text))
		}
		return task.WaitAll(children...)
	})

	var run task.Inline // needs no cluster
	fmt.Println(perChapter.RunInline(context.Background(), &run, "book", []string{"to be", "or not to be"}))
	// Output: [2 4] <nil>
}

// A permanent error ends a call that has retries left.
func ExamplePermanent() {
	attempts := 0
	charge := task.Func("charge-card", func(context.Context, int) (string, error) {
		attempts++
		if attempts == 1 {
			return "", errors.New("the bank does not answer")
		}
		return "", task.Permanent(errors.New("the card has expired"))
	}).With(task.Options{Retry: &launcher.Retry{Failures: 5}})

	var run task.Inline
	_, err := charge.RunInline(context.Background(), &run, "order-1", 100)
	var failed *task.Error
	if errors.As(err, &failed) {
		fmt.Println(attempts, "attempts:", failed.Text)
	}
	// Output: 2 attempts: the card has expired
}
