package launcher_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// workQueue stands for a launcher with a store that is registered on a node, as in docs/launcher.md.
var workQueue *launcher.Launcher

// Two commands are stored together. The second starts when the first has succeeded.
func ExampleLauncher_Enqueue() {
	ctx := context.Background()
	need := resource.Must("cpus:1;mem:256")
	build := launcher.Task{
		Task:  offer.Task{ID: "build", Resources: need, Command: offer.NewCommand("make")},
		Retry: &launcher.Retry{Failures: 2},
	}
	test := launcher.Task{
		Task:  offer.Task{ID: "test", Resources: need, Command: offer.NewCommand("make", "test")},
		After: []string{"build"},
	}
	if err := workQueue.Enqueue(ctx, build, test); err != nil {
		log.Fatal(err)
	}

	result, err := workQueue.Wait(ctx, "test")
	if err != nil {
		log.Fatal(err) // the call has failed, not the task
	}
	fmt.Println(result.State, result.Err())
}

// An array renders 100 frames, at most 10 at a time.
func ExampleLauncher_Enqueue_array() {
	frames := launcher.Task{
		Task: offer.Task{
			ID:        "render",
			Resources: resource.Must("cpus:1;mem:512"),
			Command:   &offer.Command{Shell: true, Value: "render --frame $MEROS_ARRAY_INDEX"},
		},
		Array: &launcher.Array{First: 1, Last: 100, Parallel: 10},
	}
	if err := workQueue.Enqueue(context.Background(), frames); err != nil {
		log.Fatal(err)
	}
}

// The members of a gang start together, or not at all.
func ExampleLauncher_Call_gang() {
	gang := launcher.Group{ID: "train"}
	for rank := range 4 {
		gang.Tasks = append(gang.Tasks, launcher.Task{Task: offer.Task{
			ID:        offer.TaskID(fmt.Sprint("train-", rank)),
			Resources: resource.Must("cpus:8;mem:16384"),
			Command:   offer.NewCommand("train", "--rank", fmt.Sprint(rank)),
		}})
	}

	result, err := workQueue.Call(context.Background(), launcher.Request{Groups: []launcher.Group{gang}, Wait: "train"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.State)
}

// A backup runs every night, unless the previous one still runs.
func ExampleLauncher_SetPeriodic() {
	backup := launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:1;mem:256"), Command: offer.NewCommand("backup")}}
	nightly := job.Periodic{Name: "backup", Cron: "30 2 * * *", Zone: "Europe/Berlin", Overlap: job.OverlapSkip, Task: backup}
	if err := workQueue.SetPeriodic(context.Background(), nightly); err != nil {
		log.Fatal(err)
	}
}

// After an outage, the failed jobs of the last day run again.
func ExampleLauncher_RetryAll() {
	failed := job.Filter{States: []job.State{job.Failed}, Since: time.Now().Add(-24 * time.Hour)}
	retried, err := workQueue.RetryAll(context.Background(), failed)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(retried, "jobs run again")
}
