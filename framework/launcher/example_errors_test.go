package launcher_test

import (
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// makeTarget returns a job that runs make after other jobs have succeeded.
func makeTarget(name string, after ...string) launcher.Task {
	return launcher.Task{
		Task:  offer.Task{ID: offer.TaskID(name), Resources: resource.Must("cpus:1;mem:256"), Command: offer.NewCommand("make", name)},
		After: after,
	}
}

// A request is stored as a whole or not at all, and errors.Is says why it was refused. A simulated
// cluster needs Send, where a program would call Enqueue and get the same errors.
func ExampleLauncher_Send() {
	report := func(_ launcher.Result, err error) {
		switch {
		case errors.Is(err, launcher.ErrNoStore):
			fmt.Println("this launcher has no store")
		case errors.Is(err, launcher.ErrCycle):
			fmt.Println("the jobs wait for each other")
		case errors.Is(err, launcher.ErrIDReused):
			fmt.Println("another job has this ID")
		default:
			fmt.Println("stored:", err == nil)
		}
	}
	build := launcher.Request{Tasks: []launcher.Task{makeTarget("build"), makeTarget("test", "build")}}

	inMemory, err := launcher.New(launcher.Config{})
	if err != nil {
		log.Fatal(err)
	}
	inMemory.Send(build, report)

	durable, err := launcher.New(launcher.Config{Store: store.Memory()})
	if err != nil {
		log.Fatal(err)
	}
	c := frameworktest.New(atExample{}, frameworktest.Config{})
	c.Start(framework.Config{Name: "jobs"}, durable)
	for _, request := range []launcher.Request{
		build,
		build, // a repeated request does nothing
		{Tasks: []launcher.Task{makeTarget("test")}},
		{Tasks: []launcher.Task{makeTarget("hen", "egg"), makeTarget("egg", "hen")}},
	} {
		durable.Send(request, report)
		c.Run(time.Minute)
	}
	// Output:
	// this launcher has no store
	// stored: true
	// stored: true
	// another job has this ID
	// the jobs wait for each other
}
