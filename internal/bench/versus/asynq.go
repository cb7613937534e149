package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/hibiken/asynq"
)

type asynqSystem struct {
	client     *asynq.Client
	servers    []*asynq.Server
	inspector  *asynq.Inspector
	stopServer func()
	options    []asynq.Option
}

// startAsynq runs Redis with an fsync before each reply, the only setting that loses no confirmed job.
func startAsynq(ctx context.Context, dir string, keep bool) (system, error) {
	data := filepath.Join(dir, "redis")
	if err := makeDataDir(data); err != nil {
		return nil, err
	}
	// The backlog holds all connections of the pools, since a Unix socket refuses those beyond it.
	address := filepath.Join(data, "socket")
	stop, err := serve(ctx, command(data, "redis-server", "--port", "0", "--unixsocket", address, "--tcp-backlog", "4096",
		"--dir", data, "--save", "", "--appendonly", "yes", "--appendfsync", "always"), func() error {
		conn, err := net.Dial("unix", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil {
		return nil, err
	}
	// Redis shares one fsync among the commands of all connections, so the pools are large. An Asynq
	// server fetches one job at a time and would wait for an fsync each, so the workers have many servers.
	// Idle ones poll, which loads Redis; together they look at an empty queue every 2 ms.
	const servers = 50
	redis := asynq.RedisClientOpt{Network: "unix", Addr: address, PoolSize: 500}
	s := &asynqSystem{client: asynq.NewClient(redis), inspector: asynq.NewInspector(redis), stopServer: stop}
	if keep {
		s.options = append(s.options, asynq.Retention(keepFor))
	}
	handler := asynq.HandlerFunc(func(_ context.Context, t *asynq.Task) error {
		var in args
		if err := json.Unmarshal(t.Payload(), &in); err != nil {
			return err
		}
		in.perform()
		return nil
	})
	for range servers {
		server := asynq.NewServer(redis, asynq.Config{Concurrency: workers / servers, TaskCheckInterval: 100 * time.Millisecond, LogLevel: asynq.ErrorLevel})
		if err := server.Start(handler); err != nil {
			s.close()
			return nil, err
		}
		s.servers = append(s.servers, server)
	}
	return s, nil
}

func (s *asynqSystem) submit(ctx context.Context, first, _ int, in args) error {
	payload, err := json.Marshal(in.numbered(first))
	if err == nil {
		_, err = s.client.EnqueueContext(ctx, asynq.NewTask("work", payload), s.options...)
	}
	return err
}

func (s *asynqSystem) probe(ctx context.Context, number int) (time.Time, error) {
	return probeInProcess(ctx, s, number)
}

func (s *asynqSystem) unfinished(context.Context) (int, error) {
	q, err := s.inspector.GetQueueInfo("default")
	if err != nil {
		return 0, err
	}
	if q.FailedTotal > 0 {
		return 0, fmt.Errorf("%d jobs have failed", q.FailedTotal)
	}
	return q.Pending + q.Active, nil
}

func (s *asynqSystem) setPaused(_ context.Context, paused bool) error {
	if paused {
		return s.inspector.PauseQueue("default")
	}
	return s.inspector.UnpauseQueue("default")
}

func (s *asynqSystem) close() {
	for _, server := range s.servers {
		server.Shutdown()
	}
	_, _ = s.client.Close(), s.inspector.Close() // Redis ends next anyway
	s.stopServer()
}
