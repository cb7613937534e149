package chronos_test

import (
	"context"
	"fmt"
	"log"
	"sync"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/slave"
)

// Add a nightly job from any node of a cluster.
func ExampleClient() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	node, err := meros.New(meros.Config{Slave: slave.Config{Isolators: []string{"process"}}}) // slave.Supervise comes first in main
	check(err)
	check(node.Register("chronos", chronos.Service(chronos.Config{})))

	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { check(node.Run(ctx)) })
	defer running.Wait()
	defer stop()
	<-node.Ready()

	cluster, err := meros.NewClient(node)
	check(err)
	defer cluster.Close()
	jobs := chronos.NewClient(cluster, "chronos")

	job := chronos.NewJob("shop-report", "echo report")
	job.Schedule = "30 2 * * *"
	check(jobs.EnsureJob(ctx, job))

	stored, err := jobs.Job(ctx, job.Name)
	check(err)
	fmt.Println(stored.Name, stored.Schedule)
	// Output: shop-report 30 2 * * *
}
