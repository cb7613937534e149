// Package product is a user's package with a controller and a function.
package product

import (
	"context"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
)

type (
	Spec   struct{ Count int }
	Status struct{ Ready int }
)

type P struct {
	Node       *meros.Node
	Launcher   *launcher.Launcher
	Controller *controller.Controller[Spec, Status]
}

var Double = task.Func("double", func(_ context.Context, n int) (int, error) { return 2 * n, nil })

func NewController() (*controller.Controller[Spec, Status], error) {
	return controller.New(controller.Kind[Spec, Status]{Name: "product"}, controller.Config{})
}
