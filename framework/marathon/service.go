package marathon

import (
	"cmp"
	"context"

	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/base/plain"
)

// Service returns a Marathon for meros.Node.Register:
//
//	node.Register("marathon", marathon.Service(marathon.Config{}))
//
// The node supplies the store and the connection, and serves the REST API under
// /service/marathon/. Of cfg.Framework, only the fields that [service.Env.Merge] names are used.
func Service(cfg Config) service.Func {
	cfg = plain.Clone(cfg)
	return func(ctx context.Context, env service.Env) error {
		cfg := cfg
		cfg.Store, cfg.Framework = env.Store, env.Merge(cfg.Framework)
		cfg.Address, cfg.Logger = cmp.Or(cfg.Address, env.Address), cmp.Or(cfg.Logger, env.Framework.Logger)
		if cfg.Hosts == nil {
			cfg.Hosts = []string{"*"} // the node's port, or the program's server, checks the Host header
		}
		m, err := New(cfg)
		if err != nil {
			return err
		}
		env.Handle(m.Handler())
		return m.Run(ctx)
	}
}
