package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
)

func pipeBenchmark() benchmark {
	return benchmark{
		name:  "cli/pipe",
		what:  "a stream and single lines through `meros run -i -- cat`, against a local cat",
		goals: []goal{{key: "memory_growth_mib", most: true, limit: 32}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o pipeOptions
			fs.StringVar(&o.program, "meros", "", "the program to measure; by default it is built from this module")
			fs.StringVar(&o.baseline, "baseline", "", "another build, whose round trips alternate with ours; none by default")
			fs.IntVar(&o.mib, "mib", 1024, "length of the stream")
			fs.IntVar(&o.lines, "lines", 2000, "round trips of one line")
			return o.run
		},
	}
}

type pipeOptions struct {
	program, baseline string
	mib, lines        int
}

const pipeRoom = 2 // cpus

func (o *pipeOptions) run(ctx context.Context, r *report) error {
	if err := errors.Join(atLeast("mib", o.mib, 4), atLeast("lines", o.lines, 1)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()

	return withDevNode(ctx, o.program, pipeRoom, func(node devNode) error {
		return withCat(remoteCat(ctx, node), func(ours *cat) error {
			err := withCat(exec.CommandContext(ctx, "cat"), func(local *cat) error { return o.compare(r, node, ours, local) })
			if err != nil || o.baseline == "" {
				return err
			}
			return o.compareWithBaseline(ctx, r, ours)
		})
	})
}

func (o *pipeOptions) compare(r *report, node devNode, ours, local *cat) error {
	trip, localTrip, _, err := alternate(o.lines, ours.roundTrip, local.roundTrip)
	if err != nil {
		return err
	}
	r.set("round_trip_ms", milliseconds(trip))
	r.set("cat_round_trip_ms", milliseconds(localTrip))

	// The first quarter fills all buffers.
	pids := proc.WithDescendants([]int{node.pid, ours.Pid()})
	first, err := ours.stream(o.mib / 4)
	if err != nil {
		return err
	}
	early := anonymousMiB(pids)
	rest, err := ours.stream(o.mib - o.mib/4)
	if err != nil {
		return err
	}
	late := anonymousMiB(pids)
	r.set("mib_per_s", float64(o.mib)/(first+rest).Seconds())
	r.set("memory_mib", late)
	r.set("memory_growth_mib", late-early)

	took, err := local.stream(o.mib)
	r.set("cat_mib_per_s", float64(o.mib)/took.Seconds())
	return err
}

func (o *pipeOptions) compareWithBaseline(ctx context.Context, r *report, ours *cat) error {
	return withDevNode(ctx, o.baseline, pipeRoom, func(node devNode) error {
		return withCat(remoteCat(ctx, node), func(baseline *cat) error {
			_, _, ratio, err := alternate(o.lines, ours.roundTrip, baseline.roundTrip)
			r.set("round_trip_vs_baseline", ratio)
			return err
		})
	})
}

func remoteCat(ctx context.Context, node devNode) *exec.Cmd {
	return node.command(ctx, "run", "-i", "--cpus", fmt.Sprint(pipeRoom), "--mem", "64", "--", "cat")
}

// A cat is a process that prints its input.
type cat struct {
	*harness.Piped
	output *bufio.Reader
}

// withCat calls f while the command runs, and fails unless the command then ends well.
func withCat(cmd *exec.Cmd, f func(*cat) error) error {
	var stderr harness.Buffer
	cmd.Stderr = &stderr
	p, err := harness.StartPiped(harness.Local, cmd, "")
	if err != nil {
		return err
	}
	defer p.Kill()

	err = f(&cat{p, bufio.NewReader(p)})
	if err == nil {
		err = errors.Join(p.Close(), p.Err())
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, stderr.String())
	}
	return nil
}

func (c *cat) roundTrip() (time.Duration, error) {
	began := time.Now()
	if _, err := io.WriteString(c, "a line\n"); err != nil {
		return 0, err
	}
	_, err := c.output.ReadString('\n')
	return time.Since(began), err
}

// stream sends random bytes, and checks what comes back.
func (c *cat) stream(mib int) (time.Duration, error) {
	sent, got := make([]byte, 1<<20), make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)

	began := time.Now()
	go func() {
		for range mib {
			_, _ = c.Write(sent) // the reader notices a failure
		}
	}()
	for i := range mib {
		if _, err := io.ReadFull(c.output, got); err != nil || !bytes.Equal(sent, got) {
			return 0, errors.Join(err, fmt.Errorf("MiB %d of the stream has not come back as it was sent", i))
		}
	}
	return time.Since(began), nil
}

// anonymousMiB sums the resident memory of processes, without the pages of files.
func anonymousMiB(pids []int) (total float64) {
	for _, pid := range pids {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // a process that has ended has none
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		var kib float64
		_, _ = fmt.Sscan(rest, &kib)
		total += kib / 1024
	}
	return total
}
