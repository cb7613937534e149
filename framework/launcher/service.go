package launcher

import (
	"context"
	"slices"

	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/api/launcherapi"
	"github.com/meros-project/meros/offer/resource"
)

// Serve runs a launcher with Config.Store on a node. It is a service.Func:
//
//	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
//	err = node.Register("jobs", l.Serve)
//
// The node serves [Launcher.Handler] under /service/jobs/.
func (l *Launcher) Serve(ctx context.Context, env service.Env) error {
	if l.durable == nil {
		return ErrNoStore
	}
	l.running.Store(new(env.Framework)) // its metrics have its name from the start
	if env.Handle != nil {
		env.Handle(l.handler([]string{"*"})) // the node checks the Host header
	}
	env.Framework.Labels = append(slices.Clip(env.Framework.Labels), resource.Label{Key: launcherapi.Label, Value: "v1"})
	return l.Run(ctx, env.Framework)
}
