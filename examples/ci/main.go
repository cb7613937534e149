// Command ci builds a site for each push to a branch, and shows it as a preview.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/slave"
)

type (
	Pipelines = controller.Controller[Pipeline, History]
	Previews  = controller.Controller[Preview, controller.Rollout]
)

func main() {
	slave.Supervise(task.Funcs(serveSite))
	listen := flag.String("listen", "127.0.0.1:5050", "the node's address")
	edgeAddress := flag.String("edge", "127.0.0.1:8080", "where logs and previews are served")
	flag.Parse()

	if err := run(*listen, *edgeAddress); err != nil {
		log.Fatal(err)
	}
}

func run(listen, edgeAddress string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	node, err := meros.New(meros.Config{Listen: listen})
	if err != nil {
		return err
	}
	if _, _, err := register(node, edgeAddress); err != nil {
		return err
	}
	return node.Run(ctx)
}

// register adds both kinds and the edge to a node.
func register(node *meros.Node, edgeAddress string) (*Pipelines, *Previews, error) {
	pipelines, err := controller.New(pipelineKind, controller.Config{})
	if err != nil {
		return nil, nil, err
	}
	kind := previewKind
	kind.Lead = func(ctx context.Context, previews *Previews) error { return publish(ctx, pipelines, previews) }
	previews, err := controller.New(kind, controller.Config{})
	if err != nil {
		return nil, nil, err
	}

	runEdge := func(ctx context.Context, _ service.Env) error {
		masters, err := meros.NewClient(node) // the node has its port and its credentials by now
		if err != nil {
			return err
		}
		defer masters.Close()
		return (&edge{pipelines: pipelines, masters: masters}).run(ctx, edgeAddress)
	}
	err = errors.Join(node.Register("pipeline", pipelines.Serve), node.Register("preview", previews.Serve), node.Register("edge", runEdge))
	return pipelines, previews, err
}

// publish gives each pipeline a preview of the same name.
func publish(ctx context.Context, pipelines *Pipelines, previews *Previews) error {
	for o, err := range pipelines.Watch(ctx, "") {
		if err != nil {
			return err
		}
		if time.Now().After(o.Status.Preview.Expires) {
			continue // or each new leader would bring an expired preview back
		}
		if _, err := previews.Apply(ctx, o.Name, o.Status.Preview); err != nil {
			return err
		}
	}
	return nil
}
