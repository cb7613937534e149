// Command fleet shows the kind in fleet.go: it scales out under load, aborts one release and promotes
// the next.
package main

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"

	"github.com/meros-project/meros/examples/internal/demo"
	"github.com/meros-project/meros/framework/controller"
)

func main() {
	spool := filepath.Join(os.TempDir(), "meros-fleet-"+rand.Text())
	demo.Main(newKind(spool), show(spool))
}

func version(name string) Spec {
	return Spec{Release: Release{Version: name, Command: "exec sleep 3600 # " + name}, Min: 2, Max: 5, PerInstance: 10}
}

func runs(stable string, ready, canaries int) func(Status) bool {
	return func(s Status) bool {
		settled := s.Stable.Version == stable && s.Outgoing == 0
		return settled && s.Ready == ready && s.Canaries == canaries
	}
}

func show(spool string) demo.Script[Spec, Status] {
	return func(ctx context.Context, c *demo.Cluster[Spec, Status]) error {
		defer os.RemoveAll(spool)
		if err := c.Set(ctx, "web", version("v1"), runs("v1", 2, 0)); err != nil {
			return err
		}
		c.Say("queue 35 requests")
		for i := range 35 {
			if err := os.MkdirAll(filepath.Join(spool, "web", strconv.Itoa(i)), 0o700); err != nil {
				return err
			}
		}
		if err := c.Await(ctx, "web", runs("v1", 4, 0)); err != nil {
			return err
		}
		if err := tryRelease(ctx, c, "v2", abort, "v1"); err != nil {
			return err
		}
		return tryRelease(ctx, c, "v3", promote, "v3")
	}
}

func tryRelease(ctx context.Context, c *demo.Cluster[Spec, Status], name string, verdict controller.Event[string], stableAfter string) error {
	if err := c.Set(ctx, "web", version(name), runs("v1", 4, 1)); err != nil {
		return err
	}
	c.Say("%s %s", verdict, name)
	if err := verdict.Send(ctx, c, "web", name, name); err != nil {
		return err
	}
	return c.Await(ctx, "web", runs(stableAfter, 4, 0))
}
