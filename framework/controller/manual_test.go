package controller_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type Spec struct {
	Command string `json:"command"`
}

type Status struct {
	Ready bool `json:"ready"`
}

func reconcile(o *controller.Object[Spec, Status], p *controller.Pass) error {
	revision := controller.Revision(o.Spec)
	t, exists := p.Task("main")
	if exists && t.Revision != revision {
		p.Stop("main") // another pass follows when it is gone
	}
	p.Start("main", revision, launcher.Task{Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: o.Spec.Command},
		Resources: resource.Must("cpus:0.1;mem:32"),
		Endless:   true,
	}})
	o.Status.Ready = t.Ready && t.Revision == revision
	return nil
}

// The manual's code is in this file, and works.
func TestManual(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return strings.ReplaceAll(string(text), "\t", "")
	}
	pages := read("../../docs/controllers.md") + read("../../docs/controller-inputs.md")
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(pages, -1) {
		require.Contains(t, read("manual_test.go")+read("manual_inputs_test.go"), block[1])
	}
	node := clustertest.Start(t, clustertest.Config{}).Node(0)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	require.NoError(t, runClock(ctx, node))
}

func runClock(ctx context.Context, node *meros.Node) error {
	daemons, err := controller.New(controller.Kind[Spec, Status]{Name: "daemon", Reconcile: reconcile}, controller.Config{})
	if err != nil {
		return err
	}
	if err := node.Register("daemon", daemons.Serve); err != nil {
		return err
	}
	applied, err := daemons.Apply(ctx, "clock", Spec{Command: "while sleep 1; do date; done"})
	if err != nil {
		return err
	}
	for o, err := range daemons.Watch(ctx, "clock") {
		if err != nil || o.Observed >= applied.Generation && o.Status.Ready {
			return err
		}
	}
	return nil
}
