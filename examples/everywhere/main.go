// Command everywhere shows the kind in everywhere.go: an agent runs on each machine of a rack, also
// on one that joins later.
package main

import (
	"context"
	"errors"

	"github.com/meros-project/meros/examples/internal/demo"
)

func main() { demo.Main(kind, show) }

func show(ctx context.Context, c *demo.Cluster[Spec, Status]) error {
	spec := Spec{Command: "exec sleep 3600", Attributes: []string{"rack:a"}}
	if err := c.Set(ctx, "agent", spec, func(s Status) bool { return s.Ready == 3 }); err != nil {
		return err
	}
	if err := errors.Join(c.AddMachine(ctx, "b"), c.AddMachine(ctx, "a")); err != nil {
		return err
	}
	return c.Await(ctx, "agent", func(s Status) bool { return s == Status{Slaves: 4, Ready: 4} })
}
