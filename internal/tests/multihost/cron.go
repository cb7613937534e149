package multihost

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/offer"
)

// cronPort is where the instances of the cron serve it.
const cronPort = ":4400"

// cronScript notes when a run begins and ends, takes its time, and ends as it is told. Its arguments are the file for the notes, seconds, and
// the exit status.
const cronScript = `run="$CHRONOS_JOB_NAME $CHRONOS_JOB_RUN_TIME $CHRONOS_JOB_RUN_ATTEMPT $RUN_TOKEN $HOST"
echo "begin $run $EPOCHREALTIME -1" >> "$0"; sleep "$1"; echo "end $run $EPOCHREALTIME $2" >> "$0"; exit "$2"`

// cronSpec is an instance of the cron in a framework's process.
type cronSpec struct {
	Listen    string
	Cert, Key string // of all instances: they are one framework because they have one name and one principal
}

// runCron is an instance of the cron, until ctx ends.
func runCron(ctx context.Context, spec frameworkSpec, cfg framework.Config) (err error) {
	cfg.Name, cfg.ID, cfg.StandBy = "cron", "", true
	if cfg.TLS != nil {
		if cfg.TLS, err = tlsConfig(spec.CA, spec.Cron.Cert, spec.Cron.Key); err != nil {
			return err
		}
	}
	listen := spec.Cron.Listen
	log := slog.New(slog.NewTextHandler(os.Stderr, nil)).With("instance", "cron")
	for ctx.Err() == nil {
		c, err := chronos.New(chronos.Config{Store: store.InCluster(), Framework: cfg, History: 1000, Logger: log, Address: listen})
		if err != nil {
			return err
		}
		err = serveCron(ctx, c, listen)
		var replaced *offer.Refusal
		if errors.As(err, &replaced) && replaced.Reason == offer.ReasonFrameworkConflict {
			log.Info("another instance leads now: this one stands by")
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// serveCron runs one instance until it ends.
func serveCron(ctx context.Context, c *chronos.Chronos, listen string) error {
	ln, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: web.TrustCallers(c.Handler())}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(ln)
	}()
	err = c.Run(ctx)
	_ = server.Close()
	<-served
	return err
}
