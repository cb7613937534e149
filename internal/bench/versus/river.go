package main

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// Kind implements river.JobArgs.
func (args) Kind() string { return "work" }

type riverSystem struct {
	client     *river.Client[pgx.Tx]
	pool       *pgxpool.Pool
	stopServer func()
	keep       bool         // River's own retention is a day
	open       atomic.Int64 // jobs that are submitted and not completed
	failed     atomic.Int64
}

// startRiver gives the client the workers and the short delays of River's own benchmark.
func startRiver(ctx context.Context, dir string, keep bool) (_ system, err error) {
	s := &riverSystem{keep: keep}
	if s.pool, s.stopServer, err = startPostgres(ctx, dir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	driver, quiet := riverpgxv5.New(s.pool), slog.New(slog.DiscardHandler)
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: quiet})
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}
	registry := river.NewWorkers()
	river.AddWorker(registry, river.WorkFunc(func(_ context.Context, j *river.Job[args]) error {
		j.Args.perform()
		return nil
	}))
	s.client, err = river.NewClient(driver, &river.Config{Workers: registry, Logger: quiet,
		FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: workers}}})
	if err != nil {
		return nil, err
	}
	events, _ := s.client.SubscribeConfig(&river.SubscribeConfig{ChanSize: 100_000, // River drops what does not fit
		Kinds: []river.EventKind{river.EventKindJobCompleted, river.EventKindJobFailed, river.EventKindJobCancelled}})
	go s.count(events)
	return s, s.client.Start(ctx)
}

// count follows the ends of jobs until the client stops. River sends them after their commit. A query
// in their place would scan the completed jobs, and take processor time from the workers.
func (s *riverSystem) count(events <-chan *river.Event) {
	for e := range events {
		if e.Kind == river.EventKindJobCompleted {
			s.open.Add(-1)
		} else {
			s.failed.Add(1)
		}
	}
}

// clear lets a round begin with an empty table, as River's own benchmark does.
func (s *riverSystem) clear(ctx context.Context) error {
	if s.keep {
		return nil
	}
	_, err := s.pool.Exec(ctx, "TRUNCATE river_job")
	return err
}

func (s *riverSystem) submit(ctx context.Context, first, end int, in args) error {
	s.open.Add(int64(end - first))
	if end-first == 1 {
		_, err := s.client.Insert(ctx, in.numbered(first), nil)
		return err
	}
	jobs := make([]river.InsertManyParams, end-first)
	for i := range jobs {
		jobs[i].Args = in.numbered(first + i)
	}
	_, err := s.client.InsertManyFast(ctx, jobs)
	return err
}

func (s *riverSystem) probe(ctx context.Context, number int) (time.Time, error) {
	return probeInProcess(ctx, s, number)
}

func (s *riverSystem) unfinished(ctx context.Context) (int, error) {
	if n := s.failed.Load(); n > 0 {
		return 0, fmt.Errorf("%d jobs have failed", n)
	}
	return int(s.open.Load()), context.Cause(ctx)
}

func (s *riverSystem) setPaused(ctx context.Context, paused bool) error {
	if paused {
		return s.client.QueuePause(ctx, river.QueueDefault, nil)
	}
	return s.client.QueueResume(ctx, river.QueueDefault, nil)
}

func (s *riverSystem) close() {
	if s.client != nil {
		_ = s.client.Stop(context.Background()) // it fails only with its context
	}
	s.stopServer()
}
