package marathon_test

import (
	"context"
	"fmt"
	"log"
	"sync"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// Deploy an app from any node of a cluster.
func ExampleClient() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	node, err := meros.New(meros.Config{Slave: slave.Config{Isolators: []string{"process"}}}) // slave.Supervise comes first in main
	check(err)
	check(node.Register("marathon", marathon.Service(marathon.Config{})))

	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { check(node.Run(ctx)) })
	defer running.Wait()
	defer stop()
	<-node.Ready()

	cluster, err := meros.NewClient(node)
	check(err)
	defer cluster.Close()
	apps := marathon.NewClient(cluster, "marathon")

	app := spec.NewApp("/shop/worker")
	app.Cmd = "sleep 3600"
	app.CPUs = resource.Units(1) / 10
	app.Mem = resource.Units(64) // MiB
	change, err := apps.Put(ctx, app, false)
	check(err)
	check(apps.Wait(ctx, change))

	deployed, err := apps.App(ctx, app.ID)
	check(err)
	fmt.Println(deployed.ID, deployed.TasksAvailable)
	// Output: /shop/worker 1
}
