package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
)

// commandBenchmarks compare what a command costs with the least that its work can cost.
func commandBenchmarks() []benchmark {
	flags := func(size string, usual int, usage string, measure func(*commandBench) error) func(*flag.FlagSet) func(context.Context, *report) error {
		return func(fs *flag.FlagSet) func(context.Context, *report) error {
			var b commandBench
			fs.StringVar(&b.program, "meros", "", "the program to measure; by default it is built from this module")
			fs.IntVar(&b.size, size, usual, usage)
			fs.IntVar(&b.rounds, "rounds", 10, "repetitions of each command whose processor time is measured")
			return func(ctx context.Context, r *report) error {
				if err := errors.Join(atLeast(size, b.size, 1), atLeast("rounds", b.rounds, 1)); err != nil {
					return err
				}
				return b.run(ctx, r, measure)
			}
		}
	}
	return []benchmark{{
		name:  "cli/one-name",
		what:  "bytes that commands read for one app or job beside many others, against a new cluster",
		goals: []goal{{key: "app_ratio", most: true, limit: 2}, {key: "job_ratio", most: true, limit: 2}},
		flags: flags("others", 325, "other apps, and as many other pods, Chronos jobs and ended tasks", (*commandBench).oneName),
	}, {
		name:  "cli/apply",
		what:  "processor time of `meros apply` for unchanged apps, against one plan request",
		goals: []goal{{key: "vs_plan", most: true, limit: 2}},
		flags: flags("apps", 500, "apps in the file", (*commandBench).apply),
	}, {
		name:  "cli/apply-distant",
		what:  "wall time of `meros apply` for new Chronos jobs and objects over a link of 30 ms, against their round trips in turn",
		goals: []goal{{key: "jobs_vs_in_turn", most: true, limit: 0.1}, {key: "objects_vs_in_turn", most: true, limit: 0.1}},
		flags: flags("definitions", 500, "jobs, and as many objects", (*commandBench).applyDistant),
	}, {
		name:  "cli/logs",
		what:  "processor time of `meros logs` and `meros run` for a long output, against cat through a pipe",
		goals: []goal{{key: "logs_vs_cat", most: true, limit: 3}, {key: "run_vs_cat", most: true, limit: 3}},
		flags: flags("mb", 40, "length of the output; at most 100", (*commandBench).logs),
	}, {
		name:  "cli/silent-run",
		what:  "traffic and processor time of `meros run` while its command prints nothing",
		goals: []goal{{key: "kb_per_s", most: true, limit: 2}},
		flags: flags("seconds", 30, "length of the measurement", (*commandBench).silentRun),
	}, {
		name:  "jobs/one-file",
		what:  "processor time to read one of a job's many outputs by its path, against a download by its own reference",
		goals: []goal{{key: "go_ratio", most: true, limit: 2}, {key: "http_ratio", most: true, limit: 2}},
		flags: flags("files", 3000, "outputs of the job; below 10,000", (*commandBench).oneFile),
	}}
}

// A commandBench runs shell scripts against `meros dev` with Marathon and Chronos.
type commandBench struct {
	program      string
	size, rounds int

	ctx      context.Context
	report   *report
	node     devNode
	marathon string // its address
	chronos  string // likewise
	dir      string // of the scripts
}

func (b *commandBench) run(ctx context.Context, r *report, measure func(*commandBench) error) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	addresses, err := harness.Addresses(2)
	if err != nil {
		return err
	}
	b.ctx, b.report = ctx, r
	b.marathon, b.chronos = addresses[0], addresses[1]
	if b.dir, err = os.MkdirTemp("", "meros-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)

	return withDevNode(ctx, b.program, 8, func(node devNode) error {
		b.node = node
		if err := b.await("meros apps && meros jobs"); err != nil {
			return err
		}
		return measure(b)
	}, "--marathon", addresses[0], "--chronos", addresses[1])
}

func (b *commandBench) sh(script string) (string, error) {
	cmd := exec.CommandContext(b.ctx, "sh", "-ec", `meros() { "$PROGRAM" "$@"; }; `+script)
	cmd.Dir = b.dir
	cmd.Env = append(os.Environ(), "PROGRAM="+b.node.program, "MEROS_MASTER="+b.node.address)
	return harness.Output(harness.Local, cmd)
}

func (b *commandBench) await(script string) error {
	return harness.Poll{Timeout: time.Minute, Pause: 100 * time.Millisecond}.Await(b.ctx, func() error {
		_, err := b.sh(script)
		return err
	})
}

// writeDefinitions writes the file all.json, which has n definitions. Format has one %d.
func (b *commandBench) writeDefinitions(n int, format string) (file string, err error) {
	definitions := make([]string, n)
	for i := range definitions {
		definitions[i] = fmt.Sprintf(format, i)
	}
	file = "[" + strings.Join(definitions, ",\n") + "]"
	return file, os.WriteFile(filepath.Join(b.dir, "all.json"), []byte(file), 0o600)
}

// define is writeDefinitions, and applies the file.
func (b *commandBench) define(n int, format string) (file string, err error) {
	if file, err = b.writeDefinitions(n, format); err == nil {
		_, err = b.sh("meros apply all.json")
	}
	return file, err
}

// bytesRead returns what a script's processes read from files and sockets.
func (b *commandBench) bytesRead(script string) (n float64, err error) {
	out, err := b.sh(script + " >/dev/null; cat /proc/$$/io") // a process inherits the counts of its ended children
	if err != nil {
		return 0, err
	}
	_, err = fmt.Sscanf(out, "rchar: %g", &n)
	return n, err
}

// cost returns the processor time of the node and of all other processes for a call of f.
func (b *commandBench) cost(f func() error) (time.Duration, error) {
	before := childrenCPU() + cpuTime()
	for range b.rounds {
		if err := f(); err != nil {
			return 0, err
		}
	}
	return (childrenCPU() + cpuTime() - before) / time.Duration(b.rounds), nil
}

const (
	idleApp = `{"id": "/shop/other-%d", "cmd": "exec ./serve --port $PORT0", "cpus": 0.1, "mem": 64, "instances": 0, "env": {"MODE": "live"}}`
	idlePod = `{"id": "/pods/other-%d", "scaling": {"kind": "fixed", "instances": 0},
		"containers": [{"name": "main", "exec": {"command": {"shell": "true"}}, "resources": {"cpus": 0.1, "mem": 32}}]}`
	idleJob = `{"name": "other-%d", "command": "true", "schedule": "R/2999-01-01T00:00:00Z/P1D"}`
)

func (b *commandBench) oneName() error {
	_, errApp := b.define(1, `{"id": "/web%d", "cmd": "echo up; exec sleep 900", "cpus": 0.1, "mem": 16}`)
	_, errJob := b.define(1, `{"name": "nightly%d", "command": "echo up; exec sleep 900", "cpus": 0.1, "mem": 16, "disk": 1}`)
	if err := errors.Join(errApp, errJob, b.await("meros logs web0 | grep up && meros logs nightly0 | grep up")); err != nil {
		return err
	}
	commands := []struct {
		ratio, script string
		alone         float64
	}{
		{ratio: "app_ratio", script: "meros logs web0"},
		{ratio: "app_ratio", script: "meros status web0"},
		{ratio: "app_ratio", script: "meros apps scale --detach web0 1"},
		{ratio: "job_ratio", script: "meros logs nightly0"},
		{ratio: "job_ratio", script: "meros status nightly0"},
		{ratio: "job_ratio", script: "meros jobs show nightly0"},
	}
	start, err := b.bytesRead("meros version")
	if err != nil {
		return err
	}
	for i, c := range commands {
		if commands[i].alone, err = b.bytesRead(c.script); err != nil {
			return err
		}
	}

	for _, format := range []string{idleApp, idlePod, idleJob} {
		if _, err := b.define(b.size, format); err != nil {
			return err
		}
	}
	if _, err := b.sh("meros submit --cpus 1 --mem 16 --wait --array 1-" + strconv.Itoa(b.size) + " -- true"); err != nil {
		return err
	}

	worst := map[string]float64{}
	for _, c := range commands {
		crowded, err := b.bytesRead(c.script)
		if err != nil {
			return err
		}
		b.report.print("%s: %.0f bytes alone, %.0f beside the others", c.script, c.alone-start, crowded-start)
		worst[c.ratio] = max(worst[c.ratio], (crowded-start)/(c.alone-start))
	}
	b.report.set("app_ratio", worst["app_ratio"])
	b.report.set("job_ratio", worst["job_ratio"])
	_, err = b.sh("meros apps delete --force /web0; meros kill --wait nightly0")
	return err
}

func (b *commandBench) apply() error {
	file, err := b.define(b.size, idleApp)
	if err != nil {
		return err
	}
	defer http.DefaultClient.CloseIdleConnections()
	plan, errPlan := b.cost(func() error {
		answer, err := http.Post("http://"+b.marathon+"/v2/plan/apps", "application/json", strings.NewReader(file))
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("plan the apps: %s", answer.Status)
		}
		return nil
	})
	apply, errApply := b.cost(b.printing("meros apply all.json | grep -c unchanged", b.size))

	b.report.set("apply_ms", milliseconds(apply))
	b.report.set("plan_ms", milliseconds(plan))
	b.report.set("vs_plan", float64(apply)/float64(plan))
	return errors.Join(errPlan, errApply)
}

func (b *commandBench) logs() error {
	const line = "2030-01-01T00:00:00Z INFO a line of 50 bytes ....\n"
	output, path := strings.Repeat(line, b.size*1e6/len(line)), filepath.Join(b.dir, "output")
	// Tasks may run as another user.
	if err := errors.Join(os.WriteFile(path, []byte(output), 0o644), os.Chmod(b.dir, 0o755)); err != nil {
		return err
	}
	if err := b.printing("meros run --name long --mem 128 -- cat "+path+" | wc -c", len(output))(); err != nil {
		return err
	}

	cat, errCat := b.cost(b.printing("cat output | wc -c", len(output)))
	logs, errLogs := b.cost(b.printing("meros logs long | wc -c", len(output)))
	run, errRun := b.cost(b.printing("meros run --mem 128 -- cat "+path+" | wc -c", len(output)))
	// The bytes take the same way as with meros run: a pipe, a new file, a connection and another pipe.
	relay, errRelay := b.cost(b.printing("cat output | cat >copy$$; cat copy$$ | cat | wc -c", len(output)))

	b.report.set("cat_ms", milliseconds(cat))
	b.report.set("logs_ms", milliseconds(logs))
	b.report.set("run_ms", milliseconds(run))
	b.report.set("logs_vs_cat", float64(logs)/float64(cat))
	b.report.set("run_vs_cat", float64(run)/float64(cat))
	b.report.set("run_vs_relay", float64(run)/float64(relay))
	return errors.Join(errCat, errLogs, errRun, errRelay)
}

// printing returns a function that runs a script, which must print a number.
func (b *commandBench) printing(script string, want int) func() error {
	return func() error {
		out, err := b.sh(script)
		if err == nil && strings.TrimSpace(out) != strconv.Itoa(want) {
			return fmt.Errorf("%s: printed %q, want %d", script, out, want)
		}
		return err
	}
}
