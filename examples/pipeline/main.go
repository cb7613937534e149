// Command pipeline is a print shop for posters, in one binary that needs no root. Run it alone, or as
// three replicas with any number of workers. This file has all the cluster code; see README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func main() {
	slave.Supervise(functions) // does not return in the processes that run tasks
	cfg := meros.Config{Token: os.Getenv("JOIN_TOKEN"), Logger: slog.Default()}
	flag.StringVar(&cfg.Dir, "dir", "", "directory of this node")
	flag.StringVar(&cfg.Listen, "listen", "", "HOST:PORT for the other nodes")
	flag.StringVar(&cfg.SecretFile, "secret-file", "", "file with the replicas' secret")
	flag.BoolVar(&cfg.NoMaster, "worker", false, "only run tasks, and join with $JOIN_TOKEN")
	replicas := flag.String("replicas", "", "HOST:PORT of every replica, separated by spaces")
	tokenFile := flag.String("write-token", "", "file to which this replica writes a token for workers")
	resources := flag.String("resources", "", "what this node offers; defaults to the whole machine")
	address := flag.String("http", "127.0.0.1:8000", "address of the API, the probe and the metrics")
	flag.Parse()
	cfg.Masters = strings.Fields(*replicas)
	cfg.Slave = slave.Config{Resources: must(resource.Parse(*resources)), FunctionLog: cfg.Logger}

	ctx, stopNode := context.WithCancel(context.Background())
	node := must(meros.New(cfg))
	mux := http.NewServeMux()
	mux.Handle("GET /ready", node.Handler())
	mux.Handle("GET /metrics", node.Metrics())
	if !cfg.NoMaster {
		everyMinute := must(canary.Schedule(task.Schedule{Every: time.Minute}, struct{}{}))
		jobs := must(launcher.New(launcher.Config{Store: store.InCluster(), Schedules: []job.Periodic{everyMinute}}))
		presses := must(controller.New(pressKind, controller.Config{}))
		check(node.Register("posters", jobs.Serve)) // one replica leads, the others stand by
		check(node.Register("press", presses.Serve))
		mux.Handle("/posters/", newAPI(jobs))
		go openPress(ctx, presses)
	}
	if *tokenFile != "" {
		go func() {
			token := must(meros.CreateToken(ctx, node, pki.TokenSpec{Join: true, Groups: []string{"slave"}, Uses: 100}))
			check(os.WriteFile(*tokenFile, []byte(token.Token), 0o600))
		}()
	}

	server := &http.Server{Addr: *address, Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { check(server.ListenAndServe()) }()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		defer stopNode()
		if <-signals == os.Interrupt {
			node.Leave() // ends its tasks too; after SIGTERM they run on, for the next version
		}
		draining, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		_ = server.Shutdown(draining) // clients repeat the requests that are left
	}()
	check(node.Run(ctx))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil && !errors.Is(err, http.ErrServerClosed) {
		log.Fatal(err)
	}
}
