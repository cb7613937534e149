package launcher

import (
	"context"

	"github.com/meros-project/meros/framework/service"
)

// Serve runs a launcher with Config.Store on a node. It is a service.Func:
//
//	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
//	err = node.Register("jobs", l.Serve)
func (l *Launcher) Serve(ctx context.Context, env service.Env) error {
	if l.durable == nil {
		return ErrNoStore
	}
	return l.Run(ctx, env.Framework)
}
