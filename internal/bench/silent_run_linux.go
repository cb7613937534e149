package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
)

// silentRun measures a `meros run` whose command prints nothing.
func (b *commandBench) silentRun() error {
	const settle = 3 * time.Second // a command's first moments are not like the rest
	run := b.node.command(b.ctx, "run", "--name", "silent", "--mem", "32", "--", "sleep", "3600")
	if err := run.Start(); err != nil {
		return err
	}
	defer func() {
		_ = run.Process.Signal(os.Interrupt)
		_ = run.Wait() // it reports the interrupt
	}()
	if err := b.await("meros logs silent"); err != nil {
		return err
	}
	retry.Sleep(b.ctx, settle)

	before, errBefore := usageOfCommand(run.Process.Pid)
	retry.Sleep(b.ctx, time.Duration(b.size)*time.Second)
	after, errAfter := usageOfCommand(run.Process.Pid)

	seconds := after.at.Sub(before.at).Seconds()
	b.report.set("kb_per_s", float64(after.bytes-before.bytes)/1000/seconds)
	b.report.set("core_percent", 100*(after.cpu-before.cpu).Seconds()/seconds)
	return errors.Join(errBefore, errAfter, b.ctx.Err())
}

// A commandUsage is what a process has used until a time.
type commandUsage struct {
	at    time.Time
	bytes int64 // read and written, on sockets too
	cpu   time.Duration
}

func usageOfCommand(pid int) (commandUsage, error) {
	counts, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return commandUsage{}, err
	}
	var read, written int64
	if _, err := fmt.Sscanf(string(counts), "rchar: %d\nwchar: %d", &read, &written); err != nil {
		return commandUsage{}, err
	}
	cpu, err := processCPU(pid)
	return commandUsage{at: time.Now(), bytes: read + written, cpu: cpu}, err
}
