//go:build integration && linux

package silence

import (
	"context"
	"net/http"
	"slices"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/master/pool/command"
)

// growingMaster returns a master as the user. Its work is a new pool's first machine.
func (w *world) growingMaster(provider pool.Provider) func() user {
	return func() user {
		leader, stop := w.startMaster(w.address, meros.Config{Master: master.Config{Providers: map[string]pool.Provider{"cloud": provider}}})
		return user{leader: leader, stop: stop, work: func(ctx context.Context) error {
			p := pool.Pool{Name: newName(), Provider: "cloud", Min: 1, Max: 1, Types: []pool.Type{{Name: "small", Resources: "cpus:1;mem:512"}}}
			if err := leader.SetPool(ctx, p); err != nil {
				return err
			}

			return until(ctx, func() bool {
				pools, _ := leader.Pools(ctx)
				return slices.ContainsFunc(pools, func(s pool.Status) bool {
					return s.Pool.Name == p.Name && len(s.Machines) > 0 && s.Machines[0].State == pool.Booting
				})
			})
		}}
	}
}

// A cloud is a provider that asks the peer for each call, and retries without a timeout of its own.
type cloud struct{}

func (cloud) ask(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+peerAddress, nil)
	if err != nil {
		return err
	}
	return until(ctx, func() bool {
		answer, err := httpclient.New(httpclient.Options{}).Do(request)
		return err == nil && answer.Body.Close() == nil
	})
}

func (c cloud) List(ctx context.Context, _ pool.Scope) ([]pool.Machine, error) {
	return nil, c.ask(ctx)
}

func (c cloud) Create(ctx context.Context, r pool.Request) (pool.Machine, error) {
	return pool.Machine{Key: r.Key, ID: r.Key}, c.ask(ctx)
}

func (c cloud) Delete(ctx context.Context, _ pool.Scope, _ pool.Machine) error { return c.ask(ctx) }

func silentProvider(w *world) func() user {
	w.serve(http.NotFoundHandler())
	return w.growingMaster(cloud{})
}

func silentProviderProgram(w *world) func() user {
	program := w.newProgram("provider", `read -r input
key=${input#*'"key":"'}
echo "{\"machines\": [], \"machine\": {\"key\": \"${key%%\"*}\", \"id\": \"1\"}}"`)
	return w.growingMaster(command.Provider{Command: []string{program}})
}
