package frameworktest_test

import (
	"fmt"
	"log"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A test that drives the cluster itself checks expectations when it chooses. This one kills the
// leading master while the tasks run.
func ExampleFramework_Expect() {
	scheduler, err := launcher.New(launcher.Config{})
	if err != nil {
		log.Fatal(err)
	}
	for _, id := range []offer.TaskID{"a", "b"} {
		task := offer.Task{ID: id, Resources: resource.Must("cpus:1;mem:64"), Command: offer.NewCommand("true")}
		if err := scheduler.Submit(launcher.Task{Task: task}); err != nil {
			log.Fatal(err)
		}
	}

	c := frameworktest.New(inExample{}, frameworktest.Config{})
	f := c.Start(framework.Config{Name: "pair"}, scheduler)
	c.Until(time.Minute, func() bool { return c.Running() == 2 })
	c.KillLeader(10 * time.Second)
	c.Run(time.Minute)

	f.Expect(frameworktest.Converged(), frameworktest.AllFinished(), frameworktest.NoDuplicate(), frameworktest.NothingLeft())
	fmt.Println("started:", f.Started("a"), f.Started("b"))
	// Output: started: 1 1
}
