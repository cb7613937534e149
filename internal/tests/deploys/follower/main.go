// Command follower is a cluster of one node. It runs two copies of a function as a service, and has one
// listed schedule, which is named after its build.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// The linker sets these.
var (
	build  string
	ledger string // a directory with a file for each running copy, and for each stored schedule
)

var (
	dir  = flag.String("dir", "", "`directory` of this node")
	self = flag.String("self", "", "`address` of this node")
	warm = flag.Bool("warm", false, "run the copies in a warm worker")
)

var serve = task.Func("serve", func(ctx context.Context, _ struct{}) (struct{}, error) {
	f, err := os.CreateTemp(ledger, "copy-"+build+"-")
	if err != nil {
		return struct{}{}, err
	}
	defer f.Close()
	<-ctx.Done()
	return struct{}{}, os.Remove(f.Name())
})

func reconcile(o *controller.Object[int, controller.Rollout], p *controller.Pass) error {
	t, err := serve.With(task.Options{Warm: *warm, Resources: resource.Must("cpus:0.1;mem:64")}).Task("", struct{}{})
	if err != nil {
		return err
	}
	o.Status = p.Replicas("", controller.Replicas{Task: t, Count: o.Spec, Trial: -1})
	return nil
}

func main() {
	slave.Supervise(task.Funcs(serve))
	testenv.ExitWithParent()
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	node, err := meros.New(meros.Config{Dir: *dir, Advertise: *self, Masters: []string{*self},
		Secret: "6f1d0c9be27a48d3a5c4708e91b2f36d", Logger: slog.Default(),
		Slave: slave.Config{Listen: "127.0.0.1:0", Isolators: []string{"process"}, Resources: resource.Must("cpus:2;mem:1024"), DiskHeadroom: -1}})
	check(err)
	services, err := controller.New(controller.Kind[int, controller.Rollout]{Name: "services", Reconcile: reconcile}, controller.Config{})
	check(err)
	check(node.Register("services", services.Serve))
	yearly, err := serve.Schedule(task.Schedule{Name: build, Cron: "0 0 29 2 *"}, struct{}{})
	check(err)
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), Schedules: []job.Periodic{yearly}})
	check(err)
	check(node.Register("jobs", jobs.Serve))

	go func() {
		_, err := services.Apply(ctx, "web", 2)
		check(err)
		stored, err := jobs.Periodics(ctx)
		check(err)
		for _, p := range stored {
			check(os.WriteFile(filepath.Join(ledger, "schedule-"+p.Name+"-under-"+build), nil, 0o644))
		}
	}()
	check(node.Run(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
