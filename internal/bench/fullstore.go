package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher/job"
)

func fullStoreBenchmark() benchmark {
	return benchmark{
		name:  "jobs/full",
		what:  "the leader's memory with a full batch store, and the time until the next leader serves its jobs",
		goals: []goal{{key: "memory_ratio", most: true, limit: 3}, {key: "failover_s", most: true, limit: 10}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			mib := fs.Int("mib", 256, "size of the store")
			script := fs.Int("script", 60_000, "bytes of each job's command")
			return func(ctx context.Context, r *report) error {
				if err := errors.Join(atLeast("mib", *mib, 4), atLeast("script", *script, 0)); err != nil {
					return err
				}
				ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
				defer cancel()
				return measureFullStore(ctx, r, int64(*mib)<<20, *script)
			}
		},
	}
}

// measureFullStore fills the store of three master processes with waiting jobs, and kills the leader.
func measureFullStore(ctx context.Context, r *report, size int64, script int) (err error) {
	dir, err := meros.TempDir("full")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := startChildren(dir, r, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	for i := range c.specs {
		c.specs[i].BatchStore = size
		if err := c.start(i); err != nil {
			return err
		}
	}
	for n, full := 0, false; !full; {
		var batch job.Submission
		for range min(1000, 1<<20/(script+200)+1) {
			n++
			batch.Jobs = append(batch.Jobs, job.Spec{ID: backlogID(n), Command: fmt.Sprint("echo ", n, strings.Repeat("x", script))})
		}
		body, _ := json.Marshal(batch) // it has only texts
		if full, err = c.askBatch(ctx, "POST", "jobs", body); err != nil {
			return err
		}
	}
	old := c.last.child
	before, err := memoryOf(c.procs[old].Pid())
	if err != nil {
		return err
	}
	killed, err := c.kill(old)
	if err != nil {
		return err
	}
	c.bury(old)
	if _, err := c.askBatch(ctx, "GET", "jobs/"+backlogID(1), nil); err != nil {
		return err
	}
	r.set("failover_s", time.Since(killed).Seconds())
	after, err := memoryOf(c.procs[c.last.child].Pid())
	r.say("the old leader had %d MiB, and the new one has %d; %d elections", before.anonymous>>20, after.anonymous>>20, c.elections)
	r.set("memory_ratio", float64(max(before.anonymous, after.anonymous))/float64(size))
	r.set("resident_mib", float64(max(before.resident, after.resident)>>20))
	return err
}

// askBatch repeats a request to the leader's launcher until it succeeds or finds the store full.
func (c *children) askBatch(ctx context.Context, method, path string, body []byte) (full bool, err error) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		url := "http://" + c.specs[c.last.child].Listen + "/service/meros-batch/v1/" + path
		req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
		if err := errors.Join(err, c.poll(), ctx.Err()); err != nil {
			return false, err
		}
		req.Header.Set("Content-Type", "application/json")
		req.Close = true
		res, err := http.DefaultTransport.RoundTrip(req)
		if err != nil {
			continue
		}
		text, _ := io.ReadAll(res.Body) // only for the error
		_ = res.Body.Close()
		switch code := res.StatusCode; {
		case code == http.StatusOK, code == http.StatusInsufficientStorage:
			return code != http.StatusOK, c.poll()
		case code/100 == 4:
			return false, fmt.Errorf("%s %s: %s", method, path, text)
		}
	}
}
