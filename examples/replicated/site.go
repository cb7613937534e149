package main

import (
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// program is where the image has this program.
const program = "/replicated"

// A Site is a text that Count web servers serve. They are published as the service NAME.site.
type Site struct {
	Text  string `json:"text"`
	Count int    `json:"count"`
}

// SiteStatus counts the servers that have the present text.
type SiteStatus struct {
	Ready int `json:"ready"`
}

var siteKind = controller.Kind[Site, SiteStatus]{Name: "site", Validate: validateSite, Reconcile: reconcileSite}

func validateSite(_, s *Site) error {
	switch {
	case s.Text == "" || len(s.Text) > 1000:
		return fmt.Errorf("text: has %d bytes (allowed: 1 to 1000)", len(s.Text))
	case s.Count < 0 || s.Count > 20:
		return fmt.Errorf("count: is %d (allowed: 0 to 20)", s.Count)
	}
	return nil
}

// reconcileSite replaces the servers in a rolling update when the text changes.
func reconcileSite(o *controller.Object[Site, SiteStatus], p *controller.Pass) error {
	server := launcher.Task{Ports: 1, Task: offer.Task{
		Command:   &offer.Command{Value: program, Arguments: []string{program, "-serve-site", o.Spec.Text}},
		Resources: resource.Must("cpus:0.1;mem:32"),
		Discovery: &offer.Discovery{Name: o.Name + ".site", Ports: []offer.DiscoveryPort{{Number: controller.FirstPort}}},
	}}
	o.Status.Ready = p.Replicas("", controller.Replicas{Task: server, Count: o.Spec.Count, Trial: 5 * time.Second}).Updated
	return nil
}

func serveSite(text string) error {
	server := &http.Server{Addr: ":" + os.Getenv("PORT"), ReadHeaderTimeout: 10 * time.Second}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, text)
	})
	fmt.Println("serving on", server.Addr)
	return server.ListenAndServe()
}
