package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
)

// marathonWriteBenchmark measures how the cost of one write depends on the number of apps. The
// store is in memory, so that the constant cost of a disk does not hide the growth.
func marathonWriteBenchmark() benchmark {
	return benchmark{name: "marathon/write", what: "milliseconds to create, change or delete one app among few and among many",
		goals: []goal{{key: "growth", most: true, limit: 2}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			few := fs.Int("few", 200, "apps in the small case")
			many := fs.Int("many", 20_000, "apps in the large case")
			rounds := fs.Int("rounds", 500, "rounds of one creation, change and deletion; the median counts")
			return func(ctx context.Context, r *report) error {
				if err := errors.Join(atLeast("few", *few, 1), atLeast("many", *many, *few), atLeast("rounds", *rounds, 1)); err != nil {
					return err
				}
				small, err := timeWrites(ctx, r, *few, *rounds)
				if err != nil {
					return err
				}
				large, err := timeWrites(ctx, r, *many, *rounds)
				if err != nil {
					return err
				}
				r.set("few_ms", small.Seconds()*1000)
				r.set("many_ms", large.Seconds()*1000)
				r.set("growth", float64(large)/float64(small))
				return nil
			}
		}}
}

// timeWrites returns the median time of a write to a Marathon that has so many apps, each with a
// service port and no instances.
func timeWrites(ctx context.Context, r *report, apps, rounds int) (took time.Duration, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 5*time.Minute, errors.New("no result in five minutes"))
	defer cancel()
	w, err := (&cluster{stays: true}).start(ctx, 1, "cpus:1;mem:32", network{}, r.logger())
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, w.stop()) }()
	m, err := marathon.New(marathon.Config{Store: store.Memory(), Framework: framework.Config{Name: "marathon", Masters: w.masters.addresses},
		Core: core.Config{MaxApps: apps + 1, PortMax: 65535}, Logger: r.logger()})
	if err != nil {
		return 0, err
	}
	running, stop := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	wg.Go(func() { stop(m.Run(running)) })
	call := func(q marathon.Request) error {
		for q.Force = true; ; time.Sleep(10 * time.Millisecond) {
			_, err := m.Call(running, q)
			if e, is := errors.AsType[*marathon.Error](err); !is || e.Status != 503 || running.Err() != nil {
				return err // a 503 means that it does not lead yet
			}
		}
	}
	const batch = 100
	for first := 0; first < apps; first += batch {
		var list []string
		for n := first; n < min(first+batch, apps); n++ {
			list = append(list, fmt.Sprintf(`{"id":"/team-%d/app-%d","cmd":"serve","instances":0}`, n/batch, n))
		}
		if err := call(marathon.Request{Do: marathon.PutAll, Body: []byte("[" + strings.Join(list, ",") + "]")}); err != nil {
			return 0, err
		}
	}
	runtime.GC()
	var times []time.Duration
	for n := range rounds {
		id, old := fmt.Sprintf("/team-0/new-%d", n), n*7919%apps
		writes := []marathon.Request{
			{Do: marathon.Put, ID: id, Body: []byte(`{"cmd":"serve","instances":0,"dependencies":["app-0"]}`)},
			{Do: marathon.Patch, ID: fmt.Sprintf("/team-%d/app-%d", old/batch, old), Body: fmt.Appendf(nil, `{"cmd":"serve %d"}`, n)},
			{Do: marathon.Delete, ID: id},
		}
		began := time.Now()
		for _, q := range writes {
			if err := call(q); err != nil {
				return 0, err
			}
		}
		times = append(times, time.Since(began)/time.Duration(len(writes)))
	}
	took = median(times)
	r.say("a write among %d apps takes %v", apps, took)
	return took, nil
}
