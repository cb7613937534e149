package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/testutil/harness"
)

func forwardBenchmark() benchmark {
	return benchmark{
		name:  "e2e/forward",
		what:  "processor time of the masters for a small request through a follower, against one at the leader; with TLS",
		goals: []goal{{key: "read_ratio", most: true, limit: 3}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			requests := fs.Int("requests", 3000, "requests of each sort to each master")
			return func(ctx context.Context, r *report) error { return measureForwarding(ctx, r, *requests) }
		},
	}
}

func measureForwarding(ctx context.Context, r *report, requests int) (err error) {
	if err := atLeast("requests", requests, 1); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "meros-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := writeCertificates(dir, "master", "admin"); err != nil {
		return err
	}
	admin, err := loadCertificate(dir, "admin")
	if err != nil {
		return err
	}
	masters, err := startChildren(dir, r, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, masters.stop()) }()
	for i := range masters.specs {
		masters.specs[i].Certificates = dir
		if err := masters.start(i); err != nil {
			return err
		}
	}
	elected, err := masters.await(ctx)
	if err != nil {
		return err
	}

	leader, follower := elected.child, (elected.child+1)%len(masters.specs)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: admin}}
	defer client.CloseIdleConnections()
	// cost sums the processor time of the leader and, if it is the one that is asked, of the follower.
	cost := func(asked int, method, path, body string) (time.Duration, error) {
		send := func() error { return askMaster(ctx, client, method, "https://"+masters.specs[asked].Listen+path, body) }
		used := func() (sum time.Duration) {
			for i := range map[int]bool{leader: true, asked: true} {
				cpu, errCPU := processCPU(masters.procs[i].Pid())
				sum += cpu
				err = errors.Join(err, errCPU)
			}
			return sum
		}
		if err := (harness.Poll{Timeout: time.Minute, Pause: 100 * time.Millisecond}).Await(ctx, send); err != nil {
			return 0, err
		}
		before := used()
		for range requests {
			if err := send(); err != nil {
				return 0, err
			}
		}
		return (used() - before) / time.Duration(requests), nil
	}
	for _, sort := range []struct{ name, method, path, body string }{
		{"read", http.MethodGet, "/weights", ""},
		{"post", http.MethodPost, "/api/v1", `{"type": "GET_WEIGHTS"}`},
	} {
		direct, errDirect := cost(leader, sort.method, sort.path, sort.body)
		forwarded, errForwarded := cost(follower, sort.method, sort.path, sort.body)
		if err := errors.Join(errDirect, errForwarded); err != nil {
			return err
		}
		r.set(sort.name+"_ms", milliseconds(direct))
		r.set(sort.name+"_ratio", float64(forwarded)/float64(direct))
	}
	return err
}

func askMaster(ctx context.Context, client *http.Client, method, url, body string) error {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set(httpclient.ForwardHeader, "true")
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s: %s", method, url, answer.Status, text)
	}
	return err
}
