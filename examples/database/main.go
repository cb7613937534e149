// Command database shows the kind in database.go: it writes to Redis, kills the primary's machine,
// and goes on writing under the same name. It needs redis-server and redis-cli.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/examples/internal/demo"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func main() { demo.Main(kind, show) }

func show(ctx context.Context, c *demo.Cluster[Spec, Status]) error {
	if _, err := exec.LookPath("redis-server"); err != nil {
		return fmt.Errorf("install Redis first: %w", err)
	}
	masters, err := client.New(client.Config{Masters: []string{c.Node.Addr()}})
	if err != nil {
		return err
	}
	defer masters.Close()
	db := redis{masters, "orders", rand.Text()}
	if _, err := c.Node.Master().SetSecret(ctx, "orders", offer.Secret(db.password)); err != nil {
		return err
	}
	var primary offer.SlaveID
	whole := func(s Status) bool {
		primary = offer.SlaveID(s.Primary)
		return s.Ready == 3
	}
	if err := c.Set(ctx, db.name, Spec{Replicas: 2, Secret: "orders"}, whole); err != nil {
		return err
	}
	if err := db.expect(ctx, "SET first tea\nWAIT 2 1000", "OK\n2"); err != nil {
		return err
	}

	c.Say("both replicas have the first order; killing the machine of %s", primary)
	machine := c.Machines[slices.IndexFunc(c.Machines, func(m *demo.Machine) bool { return m.ID == primary })]
	killed := time.Now()
	if err := machine.Kill(); err != nil {
		return err
	}
	if err := db.expect(ctx, "SET second milk\nGET first", "OK\ntea"); err != nil {
		return err
	}
	c.Say("writes resumed after %.0f s, and the first order is still there", time.Since(killed).Seconds())

	c.Say("the machine returns, as a replica")
	if err := machine.Boot(ctx); err != nil {
		return err
	}
	return c.Await(ctx, db.name, whole)
}

// A redis is a client that finds the primary by name.
type redis struct {
	masters        *client.Client
	name, password string
}

// expect repeats commands until they get an answer.
func (r redis) expect(ctx context.Context, commands, want string) error {
	return demo.Retry(ctx, func() error {
		service, err := r.masters.Endpoints(ctx, r.name)
		if err != nil {
			return err
		}
		if len(service.Endpoints) == 0 {
			return fmt.Errorf("%s has no primary", r.name)
		}
		at := service.Endpoints[0]
		cmd := exec.CommandContext(ctx, "redis-cli", "-h", at.IP, "-p", fmt.Sprint(at.Ports[0].Number))
		cmd.Env, cmd.Stdin = []string{"REDISCLI_AUTH=" + r.password}, strings.NewReader(commands+"\n")
		got, err := cmd.CombinedOutput()
		if err == nil && strings.TrimSpace(string(got)) != want {
			err = fmt.Errorf("%q: got %q, want %q", commands, got, want)
		}
		return err
	})
}
