package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"

	"github.com/jackc/pgx/v5/pgxpool"
)

// startPostgres leaves fsync and synchronous_commit on, and gives the server enough memory and WAL for a
// whole run. Stop closes the pool and ends the server.
func startPostgres(ctx context.Context, dir string) (pool *pgxpool.Pool, stop func(), err error) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // the pattern is valid
	if len(found) == 0 {
		return nil, nil, errors.New("found no PostgreSQL; install Debian's package postgresql")
	}
	bin, data := found[len(found)-1], filepath.Join(dir, "postgresql")
	if err := makeDataDir(data); err != nil {
		return nil, nil, err
	}
	if output, err := command(data, bin+"/initdb", "-D", data, "-U", "bench", "-A", "trust", "--no-sync", "--no-locale").CombinedOutput(); err != nil {
		return nil, nil, fmt.Errorf("initdb: %w: %s", err, output)
	}

	if pool, err = pgxpool.New(ctx, "postgres://bench@/postgres?port=5432&pool_max_conns=50&host="+url.QueryEscape(data)); err != nil {
		return nil, nil, err
	}
	stopServer, err := serve(ctx, command(data, bin+"/postgres", "-D", data, "-h", "", "-p", "5432", "-k", data,
		"-c", "shared_buffers=512MB", "-c", "max_wal_size=4GB", "-c", "random_page_cost=1.1"), func() error { return pool.Ping(ctx) })
	if err != nil {
		pool.Close()
		return nil, nil, err
	}
	return pool, func() {
		pool.Close()
		stopServer()
	}, nil
}
