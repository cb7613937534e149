// Command replicated is a small product that ships as one container image. Three copies with the
// same arguments and secret form a secured cluster, and further copies join as workers. See README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/slave"
)

// version is set by the Dockerfile, with -ldflags.
var version = "dev"

var (
	dir           = flag.String("dir", "/data/node", "directory of this node, on its volume")
	replicas      = flag.String("replicas", "", "HOST:PORT of every replica, separated by commas")
	secretFile    = flag.String("secret-file", "/run/secrets/cluster", "file with the replicas' secret")
	backups       = flag.String("backups", "/backups", "directory for backups, which all replicas share")
	backupKey     = flag.String("backup-key-file", "/run/secrets/backup-key", "file with the public key to which backups are encrypted")
	restoreKey    = flag.String("restore", "", "restore the newest backup with the private key in this file, and exit")
	worker        = flag.String("worker", "", "run as a worker that others reach at this HOST:PORT")
	workerToken   = flag.String("worker-token", "/data/worker.token", "file with a join token; replicas write it, and workers read it")
	operatorToken = flag.String("operator-token", "/data/operator.token", "file to which a replica writes an operator's token")
	adminToken    = flag.String("admin-token", "/data/admin.token", "file to which a replica writes an admin's token")
	checkOnly     = flag.Bool("check-ready", false, "exit with 0 if the node in this container is ready")
	listen        = flag.String("http", ":8000", "address of the product's API and of the probes")
	siteText      = flag.String("serve-site", "", "serve this text on $PORT, as a site's tasks do")
)

func main() {
	slave.Supervise(task.Funcs(countWords)) // does not return in the processes that run tasks
	flag.Parse()
	if *siteText != "" {
		log.Fatal(serveSite(*siteText))
	}
	run := runReplica
	switch {
	case *checkOnly:
		run = checkReady
	case *worker != "":
		run = runWorker
	case *restoreKey != "":
		run = runRestore
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func replicaConfig() (meros.Config, error) {
	publicKey, err := os.ReadFile(*backupKey)
	cfg := meros.Config{
		Dir:        *dir,
		Masters:    strings.Split(*replicas, ","),
		SecretFile: *secretFile,
		Backups:    master.Backups{Place: filestore.Dir(*backups), Keys: strings.Fields(string(publicKey))},
		Slave:      slave.Config{Listen: ":5051", TasksEndWithNode: true, Sessions: true},
		Logger:     slog.Default(),
	}
	return cfg, err
}

func runReplica(ctx context.Context) error {
	cfg, err := replicaConfig()
	if err != nil {
		return err
	}
	node, err := meros.New(cfg)
	if err != nil {
		return err
	}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	if err != nil {
		return err
	}
	sites, err := controller.New(siteKind, controller.Config{})
	if err != nil {
		return err
	}
	if err := errors.Join(node.Register("words", jobs.Serve), node.Register("site", sites.Serve)); err != nil {
		return err
	}
	go publishTokens(ctx, node)
	return serve(ctx, node, newAPI(jobs, sites))
}

func runWorker(ctx context.Context) error {
	_, port, err := net.SplitHostPort(*worker)
	if err != nil {
		return err
	}
	token, err := awaitWorkerToken(ctx)
	if err != nil {
		return err
	}
	node, err := meros.New(meros.Config{
		Dir:      *dir,
		NoMaster: true,
		Token:    token,
		Slave:    slave.Config{Listen: ":" + port, Advertise: *worker, TasksEndWithNode: true, Sessions: true},
		Logger:   slog.Default(),
	})
	if err != nil {
		return err
	}
	return serve(ctx, node, http.NewServeMux())
}

// serve runs the node, and meanwhile serves mux with the probes added.
func serve(ctx context.Context, node *meros.Node, mux *http.ServeMux) error {
	mux.Handle("GET /health", node.Handler())
	mux.Handle("GET /ready", node.Handler())
	ln, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	defer server.Close()
	go server.Serve(ln) // if it fails, so does the liveness probe
	return node.Run(ctx)
}
