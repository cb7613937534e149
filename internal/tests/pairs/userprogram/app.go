package userprogram

import (
	"context"
	"log/slog"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
)

// runApp runs the tenant's launcher "team-jobs", or else a controller, in an app of Marathon.
func runApp(name string) error {
	cfg := framework.Config{Name: name, Logger: slog.Default()}
	if name == "team-jobs" {
		jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
		if err != nil {
			return err
		}
		return service.RunAsTask(context.Background(), cfg, jobs.Serve)
	}
	kind := Once
	kind.Name = name
	objects, err := controller.New(kind, controller.Config{})
	if err != nil {
		return err
	}
	return service.RunAsTask(context.Background(), cfg, objects.Serve)
}
