package main

import (
	"context"
	"crypto/rand"
	"strings"
	"time"
)

// A load is one row of the comparison.
type load struct {
	name    string
	divisor int // of the number of jobs, so that rounds take similar times
	batched bool
	bytes   int
	wait    time.Duration
}

var loads = []load{
	{name: "single", divisor: 1},
	{name: "batch", divisor: 1, batched: true},
	{name: "waiting", divisor: 2, wait: 100 * time.Millisecond},
	{name: "1kb", divisor: 2, bytes: 1000},
	{name: "10kb", divisor: 6, bytes: 10_000},
	{name: "100kb", divisor: 30, bytes: 100_000},
}

// args is the input of a job in every system, as JSON.
type args struct {
	N     int
	Text  string        `json:",omitempty"`
	Wait  time.Duration `json:",omitempty"`
	Probe bool          `json:",omitempty"`
}

// input has random text, because PostgreSQL would compress a repetitive one to nothing.
func (l load) input() args {
	var text strings.Builder
	for text.Len() < l.bytes {
		text.WriteString(rand.Text())
	}
	return args{Text: text.String()[:l.bytes], Wait: l.wait}
}

func (a args) numbered(n int) args {
	a.N = n
	return a
}

// probeStarts gets the start of each probe that runs in this process.
var probeStarts = make(chan time.Time, 1)

// perform is the job.
func (a args) perform() {
	if a.Probe {
		probeStarts <- time.Now()
	}
	time.Sleep(a.Wait)
}

// probeInProcess implements probe for a system whose workers are goroutines of this process.
func probeInProcess(ctx context.Context, s system, number int) (time.Time, error) {
	if err := s.submit(ctx, number, number+1, args{Probe: true}); err != nil {
		return time.Time{}, err
	}
	select {
	case began := <-probeStarts:
		return began, nil
	case <-ctx.Done():
		return time.Time{}, context.Cause(ctx)
	}
}
