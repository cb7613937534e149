package main

import (
	"context"
	"net/http"
	"os"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Preview serves the directory "site" of its Files until it expires.
type Preview struct {
	Files   offer.FileRef `json:"files"`
	Expires time.Time     `json:"expires"`
}

// previewService has the copies of all previews, so that the edge needs one watch. A port has its preview's name.
const previewService = "previews"

var previewKind = controller.Kind[Preview, controller.Rollout]{Name: "preview", Reconcile: reconcilePreview}

func reconcilePreview(o *controller.Object[Preview, controller.Rollout], p *controller.Pass) error {
	if !p.Now().Before(o.Spec.Expires) {
		p.DeleteAfter(0)
		return nil
	}
	p.Wake(o.Spec.Expires)

	web, err := serveSite.Task("web", "site")
	web.Ports = 1
	web.Task.Resources = resource.Must("cpus:0.1;mem:64")
	web.Task.Files = &offer.Files{Inputs: []offer.Input{{Ref: o.Spec.Files}}}
	web.Task.Discovery = &offer.Discovery{Name: previewService, Ports: []offer.DiscoveryPort{{Name: o.Name, Number: controller.FirstPort}}}
	web.Task.Health = &offer.HealthCheck{Check: offer.Check{Kind: offer.CheckHTTP, Port: controller.FirstPort, Delay: -1, Interval: time.Second}}
	o.Status = p.Replicas("", controller.Replicas{Task: web, Count: 2, Trial: 2 * time.Second})
	return err
}

var serveSite = task.Func("serve-site", func(ctx context.Context, dir string) (struct{}, error) {
	server := &http.Server{Addr: ":" + os.Getenv("PORT0"), Handler: http.FileServer(http.Dir(dir)), ReadHeaderTimeout: time.Minute}
	return struct{}{}, serve(ctx, server)
})
