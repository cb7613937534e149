package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/batch"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// filesBenchmark has the client, the master and the slave in one process, so its growth bounds each one's.
func filesBenchmark() benchmark {
	return benchmark{
		name: "jobs/files",
		what: "a large file into and out of a job with the directory store, against cp for each of its four transfers; " +
			"downloads of an input that the members of an array share",
		goals: []goal{{key: "ratio", limit: 0.5}, {key: "growth_mib", most: true, limit: 64}, {key: "downloads", most: true, limit: 1}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o filesOptions
			fs.IntVar(&o.mib, "mib", 1024, "size of the large file")
			fs.IntVar(&o.shared, "shared-mib", 100, "size of the array's input")
			fs.IntVar(&o.members, "members", 200, "members of the array")
			return o.run
		},
	}
}

type filesOptions struct{ mib, shared, members int }

// countingStore counts the downloads of files of one size.
type countingStore struct {
	filestore.Dir
	size      int64
	downloads atomic.Int64
}

func (s *countingStore) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	if size, _ := s.Size(ctx, key); size == s.size {
		s.downloads.Add(1)
	}
	return s.Dir.Get(ctx, key, offset)
}

func writeFileFrom(name string, from io.Reader) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = files.Copy(f, from)
	return errors.Join(err, f.Close())
}

func (o *filesOptions) run(ctx context.Context, r *report) error {
	if err := errors.Join(atLeast("mib", o.mib, 1), atLeast("shared-mib", o.shared, 1), atLeast("members", o.members, 1)); err != nil {
		return err
	}
	dir, err := meros.TempDir("mb")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	store := &countingStore{Dir: filestore.Dir(filepath.Join(dir, "store")), size: int64(o.shared)<<20 + 1}
	ln, err := net.Listen("tcp", "127.0.0.1:0") // a node with a directory needs a fixed port
	if err != nil {
		return err
	}
	_ = ln.Close()
	cfg := meros.Config{Dir: filepath.Join(dir, "node"), Listen: ln.Addr().String()}
	cfg.Master.Batch, cfg.Master.Files, cfg.Slave.Resources = batch.New(), store, resource.Must("cpus:4;mem:1024")
	node, err := meros.New(cfg)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	stopped := make(chan error, 1)
	go func() { stopped <- node.Run(ctx); cancel() }()
	select {
	case <-node.Ready():
		err = o.measure(ctx, r, dir, node.Addr())
	case <-ctx.Done():
		err = ctx.Err()
	}
	r.set("downloads", float64(store.downloads.Load()))
	cancel()
	return errors.Join(err, <-stopped)
}

func (o *filesOptions) measure(ctx context.Context, r *report, dir, address string) error {
	master, err := client.New(client.Config{Masters: []string{address}})
	if err != nil {
		return err
	}
	defer master.Close()
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	store, jobs := &files.Client{Transport: master}, jobclient.OnMasters(master)
	run := func(spec job.Spec) (j job.Job, err error) { // its input has its ID for a name
		var in files.Selection
		spec.Inputs = []offer.Input{{}}
		if err = in.Add(root, spec.ID, "in"); err == nil {
			spec.Inputs[0].Ref, err = store.Upload(ctx, &in, nil)
		}
		if err == nil {
			_, err = jobs.Submit(ctx, job.Submission{Jobs: []job.Spec{spec}})
		}
		for j.ID = spec.ID; err == nil && !j.State.Ended(); {
			j, err = jobs.Next(ctx, j, 10*time.Second)
		}
		if err == nil && j.State != job.Succeeded {
			err = fmt.Errorf("job %s: %s", j.ID, j.Error)
		}
		return j, err
	}
	for name, size := range map[string]int64{"warm": 1, "large": int64(o.mib) << 20, "shared": int64(o.shared)<<20 + 1} {
		if err := writeFileFrom(filepath.Join(dir, name), io.LimitReader(rand.Reader, size)); err != nil {
			return err
		}
	}
	if _, err := run(job.Spec{ID: "warm", Command: "true"}); err != nil {
		return err
	}
	began := time.Now()
	if err := exec.CommandContext(ctx, "cp", filepath.Join(dir, "large"), filepath.Join(dir, "copy")).Run(); err != nil {
		return err
	}
	copying := time.Since(began)
	_ = root.Remove("copy") // only to save room
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began = time.Now()
	j, err := run(job.Spec{ID: "large", Command: "echo changed >>in", Outputs: []string{"in"}})
	if err != nil {
		return err
	}
	tree, err := store.Tree(ctx, j.Outputs)
	if err != nil {
		return err
	}
	out, err := store.Open(ctx, tree.Entries[0].Ref)
	if err != nil {
		return err
	}
	if err := errors.Join(writeFileFrom(filepath.Join(dir, "copy"), out), out.Close()); err != nil {
		return err
	}
	took := time.Since(began)
	runtime.ReadMemStats(&after)
	r.set("round_trip_ms", milliseconds(took))
	r.set("cp_ms", milliseconds(copying))
	r.set("ratio", 4*copying.Seconds()/took.Seconds())
	r.set("growth_mib", float64(after.Sys-before.Sys)/(1<<20))
	_, err = run(job.Spec{ID: "shared", Command: "rm in", Array: &job.Array{First: 1, Last: o.members}})
	return err
}
