package launcher_test

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// allDay lets the tasks of a simulated cluster run like services.
func allDay(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 24 * time.Hour, offer.Exit{} }

// Four instances are spread evenly over the racks, except for one rack that is being retired.
func ExampleConstraint() {
	perRack := map[string]int{}
	l, err := launcher.New(launcher.Config{OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
		if o.Kind == launcher.Launching {
			perRack[o.Placed.Attributes[0].Text]++
		}
		return nil
	}})
	if err != nil {
		log.Fatal(err)
	}
	for i := range 4 {
		err := l.Submit(launcher.Task{
			Task: offer.Task{ID: offer.TaskID(fmt.Sprint("web-", i)), Resources: resource.Must("cpus:1;mem:256"), Command: offer.NewCommand("serve")},
			Set:  "web",
			Constraints: []launcher.Constraint{
				{Field: "rack", Op: launcher.Unlike, Value: "r0"},
				{Field: "rack", Op: launcher.GroupBy, Value: "2"},
			},
		})
		if err != nil {
			log.Fatal(err)
		}
	}

	c := frameworktest.New(atExample{}, frameworktest.Config{Slaves: 6, Runs: allDay}) // in the racks r0, r1 and r2
	c.Start(framework.Config{Name: "web"}, l)
	c.Until(time.Minute, func() bool { return c.Running() == 4 })
	fmt.Println(perRack)
	// Output: map[r1:2 r2:2]
}

// A persistent volume outlives its task, and takes up the slave's disk until it is wiped.
func ExampleLauncher_Wipe() {
	cfg := launcher.Config{OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
		switch o.Kind {
		case launcher.Changed, launcher.Ended:
			fmt.Println(o.Task, o.Status.State)
		case launcher.Wiped:
			fmt.Println(o.Task, "has no volumes any more")
		}
		return nil
	}}
	cfg.Core.Roles = []string{"db"} // volumes are reserved for a role
	l, err := launcher.New(cfg)
	if err != nil {
		log.Fatal(err)
	}
	c := frameworktest.New(atExample{}, frameworktest.Config{Runs: allDay})
	c.Start(framework.Config{Name: "db", Roles: cfg.Core.Roles}, l)

	err = l.Submit(launcher.Task{
		Task:    offer.Task{ID: "postgres", Resources: resource.Must("cpus:1;mem:256"), Command: offer.NewCommand("postgres")},
		Volumes: []launcher.Volume{{Path: "data", Size: resource.Units(1024)}},
	})
	if err != nil {
		log.Fatal(err)
	}
	c.Run(time.Minute)
	if err := l.Kill("postgres", nil); err != nil {
		log.Fatal(err)
	}
	c.Run(time.Minute)
	if err := l.Wipe("postgres", "db"); err != nil {
		log.Fatal(err)
	}
	c.Run(time.Minute)
	// Output:
	// postgres TASK_RUNNING
	// postgres TASK_KILLING
	// postgres TASK_KILLED
	// postgres has no volumes any more
}
