// Command pipeline renders a poster for each customer with function tasks. It shows children, a limit
// by key, progress with checkpoints, an approval by signal, a file as a result, and a periodic job.
//
//	go run ./examples/pipeline [CUSTOMER...]
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/slave"
)

var functions = task.Funcs(poster, strip, canary)

func main() {
	slave.Supervise(functions) // does not return in the processes that run tasks
	customers := os.Args[1:]
	if len(customers) == 0 {
		customers = []string{"north", "south"}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, customers, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "pipeline:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, customers []string, out io.Writer) error {
	everySecond, err := canary.Schedule(task.Schedule{Every: time.Second}, struct{}{})
	if err != nil {
		return err
	}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), Schedules: []job.Periodic{everySecond}})
	if err != nil {
		return err
	}
	node, err := meros.New(meros.Config{}) // one node, whose state ends with the program
	if err != nil {
		return err
	}
	if err := node.Register("pipeline", jobs.Serve); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	wg.Go(func() { stop(node.Run(ctx)) })

	for _, customer := range customers {
		if err := poster.Submit(ctx, jobs, "poster-"+customer, Poster{Customer: customer, Width: 72, Height: 24}); err != nil {
			return err
		}
	}
	for _, customer := range customers {
		id := "poster-" + customer
		if err := awaitProof(ctx, jobs, id, out); err != nil {
			return err
		}
		// A customer would do this from a web page, or with meros batch send.
		approval := job.Signal{Name: "approval", Payload: []byte(`{"Approved": true}`), Sender: customer}
		if err := jobs.SendSignal(ctx, id, approval); err != nil {
			return err
		}
		if err := printPoster(ctx, jobs, id, out); err != nil {
			return err
		}
	}
	counts, err := jobs.Count(ctx, job.Filter{})
	for _, c := range counts {
		fmt.Fprintln(out, c.Name, c.States)
	}
	return err
}

// awaitProof prints each change of a poster's job until it waits for its approval.
func awaitProof(ctx context.Context, jobs *launcher.Launcher, id string, out io.Writer) error {
	for j, err := range jobs.Watch(ctx, id) {
		if err != nil {
			return err
		}
		note := ""
		if j.Progress != nil {
			note = j.Progress.Note
		}
		fmt.Fprintf(out, "%s: %s, %d strips done %s\n", id, j.State, j.Children[job.Succeeded], note)
		if j.State == job.Suspended && note == proofNote {
			return nil
		}
	}
	_, err := poster.Wait(ctx, jobs, id) // it has failed
	return err
}

func printPoster(ctx context.Context, jobs *launcher.Launcher, id string, out io.Writer) error {
	file, err := poster.Wait(ctx, jobs, id)
	if err != nil {
		return err
	}
	picture, err := file.Open(jobs.WithFiles(ctx))
	if err != nil {
		return err
	}
	defer picture.Close()
	_, err = io.Copy(out, picture)
	return err
}
