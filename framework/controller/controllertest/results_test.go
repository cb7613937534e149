package controllertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var publish = task.Func("publish", func(_ context.Context, ref offer.FileRef) (string, error) {
	if ref == "" {
		return "", errors.New("nothing was built")
	}
	return "published " + string(ref), nil
})

// buildAndPublish passes a command's outputs to a function, which is warm if the spec is true.
func buildAndPublish(o *controller.Object[bool, string], p *controller.Pass) error {
	p.Start("build", "", launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:1;mem:32"),
		Command: &offer.Command{Value: "make"}, Files: &offer.Files{Outputs: []string{"out"}}}})
	if t, _ := p.Task("publish"); t.Ended {
		o.Status = fmt.Sprint(publish.Result(t.Result()))
	}
	build, _ := p.Task("build")
	if !build.Ended {
		return nil
	}
	ref := offer.StoredFilesOf(build.Result().Data).Outputs
	call, err := publish.With(task.Options{Warm: o.Spec}).Task("publish", ref)
	if ref != "" && !o.Spec {
		call.Task.Files = &offer.Files{Inputs: []offer.Input{{Path: "in", Ref: ref}}}
	}
	p.Start("publish", "", call)
	return err
}

func TestRun_ModelsFunctionsAndFiles(t *testing.T) {
	standIn := func(result any, err error) Config {
		return Config{Functions: map[string]func(json.RawMessage) (any, error){"publish": func(json.RawMessage) (any, error) { return result, err }}}
	}
	for want, cfg := range map[string]Config{
		"published meros-file:t-": {},
		"nothing was built":       {Outputs: func(*offer.Task) offer.StoredFiles { return offer.StoredFiles{} }},
		"supplied":                standIn("supplied", nil),
		"refused":                 standIn(nil, errors.New("refused")),
	} {
		Run(t, controller.Kind[bool, string]{Name: "site", Reconcile: buildAndPublish}, cfg, func(c *Cluster[bool, string]) {
			for _, name := range []string{"cold", "warm"} {
				c.Apply(name, name == "warm")
				c.Eventually("it has a result", func() bool { return c.Object(name).Status != "" })
				require.Contains(t, c.Object(name).Status, want, name)
			}
		})
	}
}
