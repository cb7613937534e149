package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

func smallFilesBenchmark() benchmark {
	return benchmark{
		name:  "jobs/small-files",
		what:  "the processor time of many small files into and out of a job, against tar",
		goals: []goal{{key: "in_ratio", most: true, limit: 3}, {key: "out_ratio", most: true, limit: 3}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o smallFilesOptions
			fs.IntVar(&o.files, "files", 2000, "number of files")
			fs.IntVar(&o.bytes, "bytes", 2000, "size of each")
			fs.IntVar(&o.rounds, "rounds", 5, "rounds, each with new content; the figures are medians")
			return o.run
		},
	}
}

type smallFilesOptions struct{ files, bytes, rounds int }

func (o *smallFilesOptions) run(ctx context.Context, r *report) (err error) {
	if err := errors.Join(atLeast("files", o.files, 1), atLeast("bytes", o.bytes, 32), atLeast("rounds", o.rounds, 1)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 15*time.Minute, errors.New("no result in 15 minutes"))
	defer cancel()
	w, err := startFilesWorld(ctx, r)
	defer func() { err = errors.Join(err, w.close()) }()
	if err != nil {
		return err
	}
	steps := []struct {
		name    string
		measure func(ctx context.Context, dir string) (time.Duration, error)
	}{{"tar", w.copyWithTar}, {"in", w.sendDirectory}, {"out", w.fetchDirectory}}
	times := map[string][]time.Duration{}
	for round := range o.rounds {
		for _, step := range steps {
			name := fmt.Sprint(step.name, "-", round)
			if err := o.generate(filepath.Join(w.dir, name)); err != nil {
				return err
			}
			took, err := step.measure(ctx, name)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			times[step.name] = append(times[step.name], took)
		}
	}
	for _, step := range steps {
		r.say("%s: %v", step.name, times[step.name])
		r.set(step.name+"_ms", milliseconds(median(times[step.name])))
	}
	r.set("in_ratio", median(times["in"]).Seconds()/median(times["tar"]).Seconds())
	r.set("out_ratio", median(times["out"]).Seconds()/median(times["tar"]).Seconds())
	return nil
}

// generate fills a directory with files whose content no other has.
func (o *smallFilesOptions) generate(dir string) error {
	err := os.Mkdir(dir, 0o755)
	for i := 0; i < o.files && err == nil; i++ {
		data := make([]byte, o.bytes)
		copy(data, fmt.Sprint(filepath.Base(dir), " ", i))
		err = os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), data, 0o644)
	}
	return err
}

// shell runs a line in the world's directory, and returns its processor time.
func (w *filesWorld) shell(ctx context.Context, line, argument string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, "sh", "-ec", line, "sh", argument)
	cmd.Dir = w.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

func (w *filesWorld) copyWithTar(ctx context.Context, dir string) (time.Duration, error) {
	return w.shell(ctx, `mkdir "$1.copy"; tar -cf - "$1" | tar -xf - -C "$1.copy"`, dir)
}

// processorTime returns what the client, the slaves and the masters use during work. Tasks do not count.
func (w *filesWorld) processorTime(work func() error) (time.Duration, error) {
	var failed error
	used := func() time.Duration {
		sum := cpuTime()
		for _, p := range w.masters.procs {
			own, err := processCPU(p.Pid())
			failed = errors.Join(failed, err)
			sum += own
		}
		return sum
	}
	before := used()
	err := work()
	took := used() - before
	return took, errors.Join(err, failed)
}

func (w *filesWorld) sendDirectory(ctx context.Context, dir string) (time.Duration, error) {
	return w.processorTime(func() error {
		ref, err := w.upload(ctx, dir)
		if err == nil {
			_, err = w.run(ctx, job.Spec{ID: dir, Command: "test -s in/0", Inputs: []offer.Input{{Ref: ref}}})
		}
		return err
	})
}

// fetchDirectory has a job unpack the directory from an archive, and downloads it as the job's output.
func (w *filesWorld) fetchDirectory(ctx context.Context, dir string) (time.Duration, error) {
	if _, err := w.shell(ctx, `tar -czf "$1.tgz" "$1"`, dir); err != nil {
		return 0, err
	}
	archive, err := w.upload(ctx, dir+".tgz")
	if err != nil {
		return 0, err
	}
	return w.processorTime(func() error {
		j, err := w.run(ctx, job.Spec{ID: dir, Command: "tar -xzf in", Inputs: []offer.Input{{Ref: archive}}, Outputs: []string{dir}})
		if err != nil {
			return err
		}
		tree, err := w.store.Tree(ctx, j.Outputs)
		if err != nil {
			return err
		}
		return w.store.Fetch(ctx, tree.Entries, filepath.Join(w.dir, "fetched"), false, func(int, int64) {})
	})
}
