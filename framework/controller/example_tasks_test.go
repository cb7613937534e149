package controller_test

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The examples share a kind that runs a build.
type (
	BuildSpec   struct{ Command, Artifact string }
	BuildStatus struct {
		Done bool
		Host string
	}
	Build = controller.Object[BuildSpec, BuildStatus]
)

// A program gets these from controller.New and meros.NewClient.
var (
	builds  *controller.Controller[BuildSpec, BuildStatus]
	masters *client.Client
)

func buildTask(spec *BuildSpec) launcher.Task {
	return launcher.Task{Task: offer.Task{
		Resources: resource.Must("cpus:1;mem:256"),
		Command:   &offer.Command{Shell: true, Value: spec.Command},
		Files:     &offer.Files{Outputs: []string{spec.Artifact}, Logs: true},
	}}
}

// Refuse a spec whose task could never start.
func ExampleCheckTask() {
	kind := controller.Kind[BuildSpec, BuildStatus]{Name: "build",
		Validate: func(_, spec *BuildSpec) error { return controller.CheckTask(buildTask(spec)) }}

	for _, artifact := range []string{"bin/app", "../app"} {
		err := kind.Validate(nil, &BuildSpec{Command: "make", Artifact: artifact})
		fmt.Println(artifact, controller.HTTPStatus(err))
	}
	// Output:
	// bin/app 200
	// ../app 400
}

// Keep a service running on a port, and replace it without a gap when its spec changes.
func ExamplePass_Start() {
	reconcile := func(o *controller.Object[string, struct{}], p *controller.Pass) error {
		revision := controller.Revision(o.Spec)
		p.Start(revision, revision, launcher.Task{Ports: 1, Task: offer.Task{
			Endless:   true,
			Resources: resource.Must("cpus:1;mem:256"),
			Command:   &offer.Command{Shell: true, Value: o.Spec}, // it listens on $PORT
			Health:    &offer.HealthCheck{Check: offer.Check{Kind: offer.CheckTCP, Port: controller.FirstPort}},
		}})

		latest, _ := p.Task(revision)
		for _, t := range p.Tasks() {
			if t.Key != revision && (latest.Ready || !t.Ready) {
				p.Stop(t.Key)
			}
		}
		return nil
	}
	_ = controller.Kind[string, struct{}]{Name: "web", Reconcile: reconcile}
}

// Run a command every hour, unless the last run is still going.
func ExamplePass_Wake() {
	type Status struct{ Next time.Time }
	reconcile := func(o *controller.Object[BuildSpec, Status], p *controller.Pass) error {
		t, exists := p.Task("run")
		if t.Ended {
			p.Stop("run")
		}
		if !exists && !p.Now().Before(o.Status.Next) {
			p.Start("run", "", buildTask(&o.Spec))
			o.Status.Next = p.Now().Add(time.Hour)
		}
		if o.Status.Next.After(p.Now()) {
			p.Wake(o.Status.Next)
		}
		return nil
	}
	_ = controller.Kind[BuildSpec, Status]{Name: "hourly", Reconcile: reconcile}
}

// Delete a build a day after it has ended.
func ExamplePass_DeleteAfter() {
	reconcile := func(o *Build, p *controller.Pass) error {
		p.Start("build", "", buildTask(&o.Spec))
		if t, _ := p.Task("build"); t.Ended {
			o.Status = BuildStatus{Done: true, Host: t.At.Hostname}
			p.DeleteAfter(24 * time.Hour)
		}
		return nil
	}
	_ = controller.Kind[BuildSpec, BuildStatus]{Name: "build", Reconcile: reconcile}
}

// List the builds of one repository, a hundred at a time.
func ExampleController_SelectPage() {
	filter := controller.Filter{Labels: map[string]string{"repo": "web"}}
	for after := ""; ; {
		page, err := builds.SelectPage(context.Background(), filter, after, 100)
		if err != nil {
			fmt.Println(err)
			return
		}
		for _, o := range page {
			fmt.Println(o.Name, o.Status.Done)
			after = o.Name
		}
		if len(page) < 100 {
			return
		}
	}
}

// Stream a build's log as server-sent events. A browser that reconnects goes on where it was.
func ExampleController_Log() {
	http.HandleFunc("GET /builds/{name}/log", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		begun := false
		send := func(data []byte, position string) error {
			begun = true
			fmt.Fprintf(w, "id: %s\ndata: %q\n\n", position, data)
			return http.NewResponseController(w).Flush()
		}

		from := r.Header.Get("Last-Event-ID")
		err := builds.Log(r.Context(), masters, r.PathValue("name"), "build", from, client.OutputOptions{Follow: true}, send)
		if err != nil && !begun {
			http.Error(w, err.Error(), controller.HTTPStatus(err))
		}
	})
}

// Create objects from a handler of your own.
func ExampleHTTPStatus() {
	http.HandleFunc("PUT /builds/{name}", func(w http.ResponseWriter, r *http.Request) {
		spec := BuildSpec{Command: "make", Artifact: r.FormValue("artifact")}
		if _, err := builds.ApplyIf(r.Context(), r.PathValue("name"), 0, spec); err != nil {
			http.Error(w, err.Error(), controller.HTTPStatus(err))
		}
	})
}
