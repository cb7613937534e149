package controller_test

import (
	"context"
	"fmt"
	"log"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A kind whose objects run a command once, and again whenever it changes. As in every program with
// a slave, main must begin with slave.Supervise.
func Example() {
	type Spec struct{ Command string }
	type Status struct{ Succeeded bool }

	reconcile := func(o *controller.Object[Spec, Status], p *controller.Pass) error {
		revision := controller.Revision(o.Spec)
		o.Status.Succeeded = false
		switch t, exists := p.Task("main"); {
		case !exists:
			p.Start("main", revision, launcher.Task{Task: offer.Task{
				Resources: resource.Must("cpus:0.1;mem:32"),
				Command:   &offer.Command{Shell: true, Value: o.Spec.Command},
			}})
		case t.Revision != revision:
			p.Stop("main") // another pass follows when it is gone
		case t.Ended:
			o.Status.Succeeded = t.Result().Err() == nil
		}
		return nil
	}
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}

	kind := controller.Kind[Spec, Status]{Name: "setup", Reconcile: reconcile}
	setups, err := controller.New(kind, controller.Config{})
	check(err)
	node, err := meros.New(meros.Config{})
	check(err)
	check(node.Register(kind.Name, setups.Serve))

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, err := setups.Apply(ctx, "schema", Spec{Command: "echo creating tables"})
		check(err)
		for o, err := range setups.Watch(ctx, "schema") {
			check(err)
			if o.Status.Succeeded {
				fmt.Println(o.Name, "succeeded at generation", o.Observed)
				return
			}
		}
	}()
	check(node.Run(ctx))
	// Output: schema succeeded at generation 1
}
