package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// edition is the program's version. Set it with -ldflags "-X main.edition=second".
var edition = "first"

// The press is an HTTP service. It stands for one that is too slow to start for each call.
var (
	press     = task.Func("press", servePress).With(task.Options{Resources: resource.Must("cpus:0.1;mem:64")})
	pressKind = controller.Kind[int, controller.Rollout]{Name: "press", Reconcile: reconcilePress}
	// Without keep-alive, each request goes to a copy that is available now.
	pressClient = &http.Client{Transport: &http.Transport{DialContext: task.Dial, DisableKeepAlives: true}}
)

// openPress asks for two copies of the press. Every replica does so at each start.
func openPress(ctx context.Context, presses *controller.Controller[int, controller.Rollout]) {
	if _, err := presses.Apply(ctx, "main", 2); err != nil && ctx.Err() == nil {
		slog.Error("failed to ask for the press", "err", err)
	}
}

// reconcilePress keeps the copies on different hosts, and replaces them after a deploy.
func reconcilePress(o *controller.Object[int, controller.Rollout], p *controller.Pass) error {
	t, err := press.Task("", struct{}{})
	if err != nil {
		return err
	}
	t.Ports = 1
	t.Task.Discovery = &offer.Discovery{Name: "press", Ports: []offer.DiscoveryPort{{Number: controller.FirstPort, VirtualPort: 80}}}
	t.Constraints = []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.GroupBy}}
	o.Status = p.Replicas("", controller.Replicas{Task: t, Count: o.Spec, Trial: 3 * time.Second})
	return nil
}

// servePress answers each request with its body, and a line that has the edition and a serial number.
func servePress(ctx context.Context, _ struct{}) (struct{}, error) {
	server := &http.Server{Addr: ":" + os.Getenv("PORT"), ReadHeaderTimeout: 10 * time.Second}
	server.Handler = handler(func(w http.ResponseWriter, r *http.Request) error {
		sheet, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 2*maxCaption))
		if err == nil {
			fmt.Fprintf(w, "%s\n-- %s edition, print %s\n", sheet, edition, rand.Text())
		}
		return err
	})

	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return struct{}{}, err
	case <-ctx.Done():
		return struct{}{}, server.Shutdown(context.WithoutCancel(ctx)) // until the task's grace ends
	}
}

// A Sheet is an approved picture with its caption.
type Sheet struct {
	Picture string
	Caption task.File `json:",omitzero"`
}

// sendToPress has a copy of the press print a sheet, and stores the print.
func sendToPress(ctx context.Context, s Sheet) (task.File, error) {
	sheet := io.Reader(strings.NewReader(s.Picture))
	if s.Caption != (task.File{}) {
		caption, err := s.Caption.Open(ctx)
		if err != nil {
			return task.File{}, err
		}
		defer caption.Close()
		sheet = io.MultiReader(sheet, caption)
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://press.meros/", sheet)
	if err != nil {
		return task.File{}, err
	}
	response, err := pressClient.Do(request)
	if err != nil {
		return task.File{}, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return task.File{}, fmt.Errorf("the press has answered %s", response.Status)
	}

	return task.WriteFile(ctx, func(w io.Writer) error {
		size, err := io.Copy(w, response.Body)
		task.Logger(ctx).Info("printed", "bytes", size)
		return err
	})
}
