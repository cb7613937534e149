package launcher_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Each of these places the tasks of a set in another way. ValidateTask checks them without a cluster.
func ExampleValidateTask() {
	task := makeTarget("web-1")
	task.Set = "web"
	for _, c := range []launcher.Constraint{
		{Field: launcher.FieldZone, Op: launcher.MaxPer, Value: "2"},     // at most two in a zone
		{Field: launcher.FieldRegion, Op: launcher.Like, Value: "eu-.*"}, // only in these regions
		{Field: "rack", Op: launcher.Cluster},                            // all in the rack of the first
		{Field: launcher.FieldCPUs, Op: launcher.Is, Value: "64"},        // on a slave with 64 cpus in all
		{Field: "rack", Op: launcher.MaxPer, Value: "few"},
	} {
		task.Constraints = []launcher.Constraint{c}
		fmt.Println(c.Field, c.Op, launcher.ValidateTask(&task, core.Config{}) == nil)
	}
	// Output:
	// @zone MAX_PER true
	// @region LIKE true
	// rack CLUSTER true
	// @cpus IS true
	// rack MAX_PER false
}

// A user's text becomes a constraint.
func ExampleParseOperator() {
	op, err := launcher.ParseOperator("group_by")
	fmt.Println(op == launcher.GroupBy, err)
	// Output: true <nil>
}

// Builds share few slaves, while the instances of a service keep apart.
func ExamplePolicy() {
	build := makeTarget("build")
	build.Policy = launcher.Pack
	build.Process = &launcher.Process{Directory: "/shared/src", Stdout: "%j.log"} // writes build.log

	web := makeTarget("serve")
	web.Set, web.Policy = "web", launcher.Spread
	if err := workQueue.Enqueue(context.Background(), build, web); err != nil {
		log.Fatal(err)
	}
}

// Log why tasks move.
func ExampleKind() {
	l, err := launcher.New(launcher.Config{OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
		switch {
		case o.Kind == launcher.Replacing:
			log.Print(o.Task, " was unreachable for too long, and gets another attempt")
		case o.Kind == launcher.Returned:
			log.Print(o.Task, " came back in time, and continues")
		case o.Kind == launcher.Retrying && launcher.Preempted(o.Status):
			log.Print(o.Task, " has made room for other work, and will run again")
		}
		return nil
	}})
	if err != nil {
		log.Fatal(err)
	}
	if err := l.Submit(makeTarget("build")); err != nil {
		log.Fatal(err)
	}
}

// The members of a gang find each other by variables that they declare with empty values.
func ExampleGroup() {
	gang := launcher.Group{ID: "train"}
	for _, id := range []offer.TaskID{"train-0", "train-1"} {
		command := offer.NewCommand("train")
		command.Environment = []offer.Variable{
			{Name: core.HostsVariable},  // the host of each member
			{Name: core.LeaderVariable}, // HOST:PORT of the first
			{Name: core.KeyVariable},    // a secret that only they share
		}
		task := offer.Task{ID: id, Resources: resource.Must("cpus:8;mem:16384"), Command: command}
		gang.Tasks = append(gang.Tasks, launcher.Task{Task: task, Ports: 1})
	}

	switch _, err := workQueue.Call(context.Background(), launcher.Request{Groups: []launcher.Group{gang}, Wait: "train"}); {
	case errors.Is(err, launcher.ErrStopped):
		log.Print("it may be stored; repeat the request on another instance")
	case errors.Is(err, launcher.ErrOutcomeUnknown):
		log.Print("it may have run and expired; look for its effects before you submit it again")
	case err != nil:
		log.Fatal(err)
	}
}
