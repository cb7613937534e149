// Command scheduler runs the scheduler of docs/schedulers.md on one node, until an interrupt.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/slave"
)

var jobs = []job{
	{name: "report", role: "reports", command: "echo report"},
	{name: "bill", role: "billing", command: "echo bill", once: true},
}

var config = framework.Config{
	Roles:          []string{"reports", "billing"},
	Suppressed:     []string{"reports", "billing"}, // until a job is ready
	StoresAttempts: true,
}

func runJobs(ctx context.Context, env service.Env) error {
	return framework.Run(ctx, env.Merge(config), newRunner(env.Store, jobs, os.Stdout))
}

func main() {
	slave.Supervise(nil)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	node, err := meros.New(meros.Config{})
	if err != nil {
		log.Fatal(err)
	}
	if err := node.Register("runner", runJobs); err != nil {
		log.Fatal(err)
	}
	if err := node.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
