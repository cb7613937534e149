package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func fileCopiesBenchmark() benchmark {
	return benchmark{
		name: "jobs/copies",
		what: "three masters that keep copies of files against three that share a directory: their processor time for " +
			"an upload, a download and small files, and their memory and commits during a large upload",
		goals: []goal{{key: "upload_ratio", most: true, limit: 3}, {key: "download_ratio", most: true, limit: 1.2},
			{key: "small_ratio", most: true, limit: 3}, {key: "growth_mib", most: true, limit: 32}, {key: "commit_ratio", most: true, limit: 2}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o copiesOptions
			fs.IntVar(&o.mib, "mib", 200, "size of the file whose upload and download are timed")
			fs.IntVar(&o.largeMiB, "large-mib", 1024, "size of the large upload")
			fs.IntVar(&o.small, "small", 500, "uploads of 2 kB in a round, one after the other")
			fs.IntVar(&o.rounds, "rounds", 3, "rounds of all but the large upload; the figures are medians")
			return o.run
		},
	}
}

type copiesOptions struct{ mib, largeMiB, small, rounds int }

// A storeCluster is three masters in processes of their own, and a client in this one.
type storeCluster struct {
	masters *children
	client  *client.Client
	store   *files.Client
	last    offer.FileRef // of upload
}

func startStoreCluster(ctx context.Context, r *report, dir string, shared bool) (c *storeCluster, err error) {
	c = &storeCluster{}
	if c.masters, err = startChildren(dir, r, 3); err != nil {
		return c, err
	}
	for i := range c.masters.specs {
		c.masters.specs[i].OwnFiles = !shared
		if shared {
			c.masters.specs[i].Files = filepath.Join(dir, "store")
			c.masters.specs[i].Profile = ""
		}
		if err := c.masters.start(i); err != nil {
			return c, err
		}
	}
	if c.client, err = client.New(client.Config{Masters: c.masters.addresses()}); err != nil {
		return c, err
	}
	c.store = &files.Client{Transport: c.client}
	_, err = c.store.PutBytes(ctx, files.KindFile, []byte("first"))
	return c, err
}

func (c *storeCluster) close() error {
	if c.client != nil {
		c.client.Close()
	}
	if c.masters == nil {
		return nil
	}
	return c.masters.stop()
}

// spent returns the masters' processor time for work, with that of the slowest master's copy.
func (c *storeCluster) spent(ctx context.Context, work func(*storeCluster) error) (time.Duration, error) {
	total := func() (sum time.Duration, err error) {
		for _, p := range c.masters.procs {
			used, failed := processCPU(p.Pid())
			sum += used
			err = errors.Join(err, failed)
		}
		return sum, err
	}
	before, err := total()
	if err = errors.Join(err, work(c)); err != nil {
		return 0, err
	}
	for c.isCopying() && retry.Sleep(ctx, 10*time.Millisecond) {
	}
	after, err := total()
	return after - before, errors.Join(err, ctx.Err())
}

// isCopying reports whether the masters' directories differ.
func (c *storeCluster) isCopying() bool {
	counts := map[int]bool{}
	for _, spec := range c.masters.specs {
		whole, _ := filepath.Glob(filepath.Join(spec.Dir, "files", "copies", "*", "0*"))
		counts[len(whole)] = true
	}
	return len(counts) > 1
}

// A noise is a file's content, which takes no memory and little time to read.
type noise struct{ block [1 << 20]byte }

func newNoise(seed int) *noise {
	n := &noise{}
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(n.block[:]) // never fails
	return n
}

func (n *noise) ReadAt(p []byte, offset int64) (int, error) {
	for done := 0; done < len(p); {
		done += copy(p[done:], n.block[(offset+int64(done))%int64(len(n.block)):])
	}
	return len(p), nil
}

// uploader returns work that stores so many MiB.
func uploader(ctx context.Context, seed, mib int) func(*storeCluster) error {
	data := newNoise(seed)
	content, _ := files.Hash(files.KindFile, io.NewSectionReader(data, 0, int64(mib)<<20)) // never fails
	return func(c *storeCluster) (err error) {
		c.last, err = c.store.Put(ctx, content, data)
		return err
	}
}

func (c *storeCluster) download(ctx context.Context) error {
	content, err := c.store.Open(ctx, c.last)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = files.Copy(io.Discard, content)
	return err
}

func (c *storeCluster) uploadSmall(ctx context.Context, round, count int) error {
	for i := range count {
		if _, err := c.store.PutBytes(ctx, files.KindFile, fmt.Appendf(nil, "%1000d%1000d", round, i)); err != nil {
			return err
		}
	}
	return nil
}

// during returns the median time of a small commit while work runs, and the most memory that a master gains.
func (c *storeCluster) during(ctx context.Context, work func(*storeCluster) error) (commit time.Duration, growth uint64, err error) {
	before := map[int]uint64{}
	for _, p := range c.masters.procs {
		use, _ := memoryOf(p.Pid()) // after a failure all of its memory counts
		before[p.Pid()] = use.anonymous
	}
	done := make(chan error, 1)
	go func() {
		_, err := c.spent(ctx, work)
		done <- err
	}()

	var commits []time.Duration
	for {
		began := time.Now()
		if err := c.client.SetWeight(ctx, "bench", resource.Units(1)+resource.Scalar(len(commits)+1)); err != nil {
			return 0, 0, errors.Join(err, <-done)
		}
		commits = append(commits, time.Since(began))
		for pid, first := range before {
			if use, _ := memoryOf(pid); use.anonymous > first {
				growth = max(growth, use.anonymous-first)
			}
		}

		select {
		case err := <-done:
			return median(commits), growth, err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (o *copiesOptions) run(ctx context.Context, r *report) (err error) {
	if err := errors.Join(atLeast("mib", o.mib, 1), atLeast("large-mib", o.largeMiB, 1), atLeast("small", o.small, 1), atLeast("rounds", o.rounds, 1)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 15*time.Minute, errors.New("no result in 15 minutes"))
	defer cancel()
	dir, err := meros.TempDir("copies")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	shared, failed := startStoreCluster(ctx, r, filepath.Join(dir, "shared"), true)
	copies, err := startStoreCluster(ctx, r, filepath.Join(dir, "copies"), false)
	if err = errors.Join(failed, err); err == nil {
		err = errors.Join(o.compareProcessorTime(ctx, r, shared, copies), o.compareCommits(ctx, r, shared, copies))
	}
	return errors.Join(err, shared.close(), copies.close())
}

func (o *copiesOptions) compareProcessorTime(ctx context.Context, r *report, shared, copies *storeCluster) error {
	ratios := map[string][]float64{}
	for round := range o.rounds {
		for _, step := range []struct {
			name string
			work func(*storeCluster) error
		}{
			{"upload", uploader(ctx, round+1, o.mib)},
			{"download", func(c *storeCluster) error { return c.download(ctx) }},
			{"small", func(c *storeCluster) error { return c.uploadSmall(ctx, round, o.small) }},
		} {
			withShared, failed := shared.spent(ctx, step.work)
			withCopies, err := copies.spent(ctx, step.work)
			if err := errors.Join(failed, err); err != nil {
				return err
			}
			r.say("%s: %v of processor time with a shared directory, and %v with copies", step.name, withShared, withCopies)
			ratios[step.name] = append(ratios[step.name], float64(withCopies)/float64(withShared))
		}
	}
	for _, name := range []string{"upload", "download", "small"} {
		r.set(name+"_ratio", median(ratios[name]))
	}
	return nil
}

func (o *copiesOptions) compareCommits(ctx context.Context, r *report, shared, copies *storeCluster) error {
	large := uploader(ctx, 0, o.largeMiB)
	withShared, _, failed := shared.during(ctx, large)
	withCopies, growth, err := copies.during(ctx, large)
	if err := errors.Join(failed, err); err != nil {
		return err
	}
	r.say("a commit during the large upload takes %v with a shared directory, and %v with copies", withShared, withCopies)
	r.set("commit_ratio", float64(withCopies)/float64(withShared))
	r.set("growth_mib", float64(growth)/(1<<20))
	return nil
}
