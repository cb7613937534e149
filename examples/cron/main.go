// Command cron shows the kind in cron.go with three jobs: one succeeds, one fails, and one waits for
// the night.
package main

import (
	"context"
	"errors"
	"time"

	"github.com/meros-project/meros/examples/internal/demo"
)

func main() { demo.Main(kind, show) }

func show(ctx context.Context, c *demo.Cluster[Spec, Status]) error {
	nightly := Spec{Command: "date", Schedule: "0 3 * * *", Zone: "Europe/Berlin"}
	tick := Spec{Command: `echo "${DUE:?}"`, Every: time.Second}
	broken := Spec{Command: "exit 1", Every: time.Second}
	return errors.Join(
		c.Set(ctx, "nightly", nightly, func(Status) bool { return true }),
		c.Set(ctx, "tick", tick, func(s Status) bool { return s.Succeeded >= 2 }),
		c.Set(ctx, "broken", broken, func(s Status) bool { return s.Failed >= 1 }),
	)
}
