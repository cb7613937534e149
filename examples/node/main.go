// Command node is one member of a highly available cluster that runs Go functions. Start it three
// times, and send jobs to any of the three. See README.md.
package main

import (
	"context"
	"encoding/json"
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
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/slave"
)

var primes = task.Func("primes", countPrimes)

func main() {
	slave.Supervise(task.Funcs(primes)) // does not return in the processes that run tasks
	dir := flag.String("dir", "", "directory of this node")
	listen := flag.String("listen", "127.0.0.1:5050", "cluster address of this node")
	masters := flag.String("masters", "127.0.0.1:5050", "cluster addresses of all nodes")
	api := flag.String("http", "127.0.0.1:8000", "address of the job API")
	flag.Parse()
	node, err := meros.New(meros.Config{Dir: *dir, Listen: *listen, Masters: strings.Split(*masters, ","), Logger: slog.Default()})
	check(err)
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	check(err)
	check(node.Register("primes", jobs.Serve)) // one node leads, the others stand by

	mux := http.NewServeMux()
	mux.HandleFunc("PUT /jobs/{id}", func(w http.ResponseWriter, r *http.Request) {
		var in Range
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&in); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if err := primes.Submit(r.Context(), jobs, r.PathValue("id"), in); err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
		} else if out, err := primes.Wait(r.Context(), jobs, r.PathValue("id")); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		} else {
			_ = json.NewEncoder(w).Encode(out)
		}
	})
	server := &http.Server{Addr: *api, Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { check(server.ListenAndServe()) }()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	check(node.Run(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
