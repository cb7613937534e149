package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

func filesBenchmark() benchmark {
	return benchmark{
		name: "jobs/files",
		what: "a large file into and out of a job against cp, transfers of an array's input to a slave, " +
			"a failover during a transfer, and calls without files",
		goals: []goal{{key: "ratio", limit: 0.5}, {key: "growth_mib", most: true, limit: 64}, {key: "downloads", most: true, limit: 1.05},
			{key: "failover_ratio", most: true, limit: 1.25}, {key: "resume_ms", most: true, limit: 1000}, {key: "calls_ratio", limit: 0.9}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o filesOptions
			fs.IntVar(&o.mib, "mib", 1024, "size of the large file")
			fs.IntVar(&o.shared, "shared-mib", 100, "size of the array's input")
			fs.IntVar(&o.members, "members", 200, "members of the array")
			fs.IntVar(&o.calls, "calls", 5000, "warm calls in a round")
			fs.IntVar(&o.rounds, "rounds", 3, "rounds of cp and of failovers, and a quarter of those of calls; the figures are medians")
			return o.run
		},
	}
}

type filesOptions struct{ mib, shared, members, calls, rounds int }

func (o *filesOptions) run(ctx context.Context, r *report) error {
	if err := errors.Join(atLeast("mib", o.mib, 1), atLeast("shared-mib", o.shared, 1), atLeast("members", o.members, 1),
		atLeast("calls", o.calls, 1), atLeast("rounds", o.rounds, 1)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 15*time.Minute, errors.New("no result in 15 minutes"))
	defer cancel()
	if err := o.measureCalls(ctx, r); err != nil {
		return err
	}
	w, err := startFilesWorld(ctx, r)
	for _, measure := range []func(context.Context, *report, *filesWorld) error{o.measureFailover, o.measureRoundTrip, o.measureArray} {
		if err == nil {
			err = measure(ctx, r, w)
		}
	}
	return errors.Join(err, w.close())
}

// measureCalls compares warm calls on a cluster that has a file in its store with those on one that has no store.
func (o *filesOptions) measureCalls(ctx context.Context, r *report) error {
	options := tinyCall()
	options.Warm = true
	warm := addition.With(options)
	var callers [2]caller
	for i := range callers {
		w, err := (&cluster{files: i == 1}).start(ctx, 0, "cpus:1", network{}, r.logger())
		if err != nil {
			return err
		}
		defer w.stop()
		c := &callers[i]
		if c.jobs, err = w.startQueue(ctx, r); err != nil {
			return err
		}
		if _, err := c.batch(ctx, warm, min(o.calls, 1000), 1000); err != nil { // starts the worker
			return err
		}
	}
	if _, err := files.FromContext(callers[1].jobs.WithFiles(ctx)).PutBytes(ctx, files.KindFile, []byte("x")); err != nil {
		return err
	}
	var ratios []float64
	for round := range 4 * o.rounds { // single rounds differ by a third
		var rates [2]float64
		for _, i := range []int{round % 2, 1 - round%2} {
			b, err := callers[i].batch(ctx, warm, o.calls, 1000)
			if err != nil {
				return err
			}
			rates[i] = b.rate()
		}
		r.say("%.0f calls a second without a store, and %.0f with one", rates[0], rates[1])
		ratios = append(ratios, rates[1]/rates[0])
	}
	r.set("calls_ratio", median(ratios))
	return nil
}

// measureRoundTrip uploads a file, has a job change it, and fetches it. These are four transfers,
// each of which is compared with one cp. Two end with a flush, which cp does not do.
func (o *filesOptions) measureRoundTrip(ctx context.Context, r *report, w *filesWorld) error {
	large, copied := filepath.Join(w.dir, "large"), filepath.Join(w.dir, "copy")
	if err := w.generate("large", int64(o.mib)<<20); err != nil {
		return err
	}
	var copies, flushed []time.Duration
	for range o.rounds {
		began := time.Now()
		if err := exec.CommandContext(ctx, "cp", large, copied).Run(); err != nil {
			return err
		}
		copies = append(copies, time.Since(began))
		if err := flush(copied); err != nil {
			return err
		}
		flushed = append(flushed, time.Since(began))
		if err := os.Remove(copied); err != nil {
			return err
		}
	}
	growth := w.watchMemory()
	began := time.Now()
	ref, err := w.upload(ctx, "large")
	uploaded := time.Now()
	var j job.Job
	if err == nil {
		j, err = w.run(ctx, job.Spec{ID: "large", Command: "echo changed >>in", Inputs: []offer.Input{{Ref: ref}}, Outputs: []string{"in"}})
	}
	ended := time.Now()
	if err == nil {
		err = w.fetch(ctx, j.Outputs, copied)
	}
	took := time.Since(began)
	r.set("growth_mib", float64(growth())/(1<<20))
	r.say("upload %v, job %v, fetch %v; cp %v, with a flush %v", uploaded.Sub(began), ended.Sub(uploaded), time.Since(ended), copies, flushed)
	r.set("round_trip_ms", milliseconds(took))
	r.set("cp_ms", milliseconds(median(copies)))
	r.set("ratio", 4*median(copies).Seconds()/took.Seconds())
	r.set("flushed_ratio", 2*(median(copies)+median(flushed)).Seconds()/took.Seconds())
	return errors.Join(err, os.Remove(large), os.Remove(copied))
}

// measureArray divides all that a slave has received by the size of the input.
func (o *filesOptions) measureArray(ctx context.Context, r *report, w *filesWorld) error {
	size := int64(o.shared) << 20
	if err := w.generate("shared", size); err != nil {
		return err
	}
	ref, err := w.upload(ctx, "shared")
	if err != nil {
		return err
	}
	for _, s := range w.slaves {
		s.received.Store(0)
	}
	began := time.Now()
	_, err = w.run(ctx, job.Spec{ID: "shared", Command: "rm in", Inputs: []offer.Input{{Ref: ref}}, Array: &job.Array{First: 1, Last: o.members}})
	first, second := w.slaves[0].received.Load(), w.slaves[1].received.Load()
	r.say("the array took %v; the slaves received %d and %d MiB", time.Since(began), first>>20, second>>20)
	r.set("downloads", float64(max(first, second))/float64(size))
	return err
}

// measureFailover freezes the leader, by turns while the cluster is idle and while a slave downloads.
func (o *filesOptions) measureFailover(ctx context.Context, r *report, w *filesWorld) error {
	const size = 32 << 20 // more than the sockets hold
	var idle, busy, resumed []time.Duration
	for round := range o.rounds {
		took, _, err := w.failover(ctx, func(freeze func()) error { freeze(); return nil })
		if err != nil {
			return err
		}
		idle = append(idle, took)
		id := fmt.Sprint("failover-", round)
		if err := w.generate(id, size); err != nil {
			return err
		}
		ref, err := w.upload(ctx, id)
		if err != nil {
			return err
		}
		spec := job.Spec{ID: id, Command: "true", Inputs: []offer.Input{{Ref: ref}}}
		took, downloaded, err := w.failover(ctx, func(freeze func()) error {
			begun, whole := w.afterReceiving(1<<20, freeze), w.afterReceiving(size, func() {})
			if _, err := w.jobs.Submit(ctx, job.Submission{Jobs: []job.Spec{spec}}); err != nil {
				return err
			}
			return errors.Join(begun(ctx), whole(ctx))
		})
		if err == nil {
			_, err = w.run(ctx, spec)
		}
		if err != nil {
			return err
		}
		busy, resumed = append(busy, took), append(resumed, max(downloaded-took, 0))
	}
	r.say("slaves were back after %v when idle, and after %v in a transfer, which ended %v later", idle, busy, resumed)
	r.set("failover_ratio", median(busy).Seconds()/median(idle).Seconds())
	r.set("resume_ms", milliseconds(median(resumed)))
	return nil
}

// generate writes a file of its own content, and flushes it so that this does not disturb what follows.
func (w *filesWorld) generate(name string, size int64) error {
	var seed [32]byte
	copy(seed[:], name)
	name = filepath.Join(w.dir, name)
	return errors.Join(writeFileFrom(name, io.LimitReader(rand.NewChaCha8(seed), size)), flush(name))
}

func writeFileFrom(name string, from io.Reader) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = files.Copy(f, from)
	return errors.Join(err, f.Close())
}

func flush(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
