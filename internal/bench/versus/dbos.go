package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
)

func dbosChain(ctx dbos.Context, steps int) (n int, err error) {
	for range steps {
		if n, err = dbos.RunAsStep(ctx, func(context.Context) (int, error) { return n + 1, nil }); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// startDBOS runs workflows directly, which is faster than through one of its queues. DBOS has no key
// here, and its Conductor client is not linked, so it talks only to PostgreSQL's Unix socket.
func startDBOS(ctx context.Context, dir string) (engine, error) {
	if os.Getenv("DBOS__CLOUD") != "" {
		return engine{}, errors.New("DBOS__CLOUD is set (allowed: unset, so that DBOS contacts no service)")
	}
	pool, stopServer, err := startPostgres(ctx, dir)
	if err != nil {
		return engine{}, err
	}
	runtime, err := dbos.NewContext(ctx, dbos.Config{AppName: "versus", SystemDBPool: pool, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		dbos.RegisterWorkflow(runtime, dbosChain)
		err = dbos.Launch(runtime)
	}
	if err != nil {
		stopServer()
		return engine{}, err
	}

	run := func(_ context.Context, id string, steps int) (int, error) {
		handle, err := dbos.RunWorkflow(runtime, dbosChain, steps, dbos.WithWorkflowID(id))
		if err != nil {
			return 0, err
		}
		return handle.GetResult()
	}
	return engine{run, func() {
		_ = dbos.Shutdown(runtime, 10*time.Second) // its server ends anyway
		stopServer()
	}}, nil
}
