package work

import (
	"context"
	"io"
	"os"
	"os/user"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func newRun() *cobra.Command {
	f := &runFlags{}
	cmd := &cobra.Command{
		Use:   "run [flags] -- [COMMAND [ARGUMENT...]]",
		Short: "Run a command on the cluster, show its output and exit with its status",
		Long: `Run a command on the cluster, show its output and exit with its status.

An interrupt kills the command. If the terminal closes, meros run and the command go on, except with
--stdin or --terminal, and meros logs has the output. For work that must also outlive this machine,
use meros submit.`,
		Example: `  meros run --master 127.0.0.1:5050 --cpus 1 --mem 64 -- sh -c 'echo hi; exit 3'
  meros run --cpus 0.1 --mem 32 -- hostname
  meros run --uri https://example.org/app.tar.gz,extract,cache -- ./app/run
  meros run --cpus 1 --mem 64 --health-http 8080/health -- ./server
  meros run --count 4 --max-time 10m -- sh -c 'echo $MEROS_RANK of $MEROS_COUNT on $MEROS_HOSTS'
  meros run --count 100 --independent --mem 1G -- sh -c 'echo part $MEROS_RANK'
  meros run --count 4 --mpi -- /opt/solver/bin/solve
  meros run --priority 10 --preempt --gpus 1 -- ./train
  meros run --image registry.example.org/team/app:v1 -- app --serve
  meros run --image nginx --publish 80
  meros run --image redis --args -- --save 60 1`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && f.image == "" {
				return cmdutil.Usagef("run: no command: write it after --, as in: meros run --cpus 1 --mem 64 -- echo hi")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args) },
	}
	f.addTaskFlags(cmd)
	flags := cmd.Flags()
	f.log.Add(cmd)
	f.log.Level = "error"
	flags.Lookup("log-level").DefValue = "error"
	flags.DurationVar(&f.failover, "failover-timeout", time.Minute, "how long the command keeps running if meros run dies")
	flags.BoolVarP(&f.stdin, "stdin", "i", false, "send standard input to the command, or to each copy of --count")
	flags.BoolVarP(&f.terminal, "terminal", "t", false, "give the command a terminal; meros must run in one")
	flags.BoolVar(&f.separate, "independent", false, "start each copy of --count when there is room for it, and let the others go on if one fails")
	cmdutil.AddCommandTimeout(cmd, "", "the command is killed, or leaves the queue")
	return cmd
}

func (f *runFlags) run(cmd *cobra.Command, args []string) error {
	spec, err := f.spec(cmd, args)
	if err != nil {
		return err
	}
	f.fitPullAllowance(cmd.Context(), &spec.Task)
	log, err := f.log.Logger()
	if err != nil {
		return err
	}
	cfg := framework.Config{Name: "run " + spec.Task.Name, Roles: []string{f.role}, FailoverTimeout: f.failover, Logger: log}
	cfg.Capabilities = offer.PartitionAware | offer.KillingState | offer.GPUResources
	if len(cfg.Name) > offer.MaxID {
		cfg.Name = cfg.Name[:offer.MaxID]
	}
	if u, err := user.Current(); err == nil {
		cfg.Labels = []resource.Label{{Key: "user", Value: u.Username}}
	}
	if err := f.master.Framework(&cfg); err != nil {
		return err
	}
	if c, ok := cfg.Detector.(io.Closer); ok {
		defer c.Close()
	}
	return f.master.With(func(c *client.Client) error { return f.launch(cmd, c, cfg, spec) })
}

// launch runs the task and copies its output.
func (f *runFlags) launch(cmd *cobra.Command, c *client.Client, cfg framework.Config, spec launcher.Task) error {
	if err := f.takeWholeSlave(cmd, c, &spec); err != nil {
		return err
	}
	stop, err := f.attachInputs(cmd, c, &spec.Task)
	if err != nil {
		return err
	}
	defer stop()
	trouble := func(ctx context.Context) (error, bool) {
		ctx, cancel := silence.Limit(ctx, 5*time.Second)
		defer cancel()
		permanent, err := c.Ping(ctx)
		return err, permanent
	}
	var tty hangup
	if !f.stdin && !f.terminal {
		tty = watchTerminal(os.Stdin, os.Stdout, os.Stderr)
	}
	stdout, stderr, broken := tty.writer(cmd.OutOrStdout()), tty.writer(cmd.ErrOrStderr()), make(chan error, 1)
	job := &runJob{flags: f, task: spec, masters: c, notices: stderr, trouble: trouble, terminal: tty}
	job.hasSlaves = func(ctx context.Context) bool {
		ctx, cancel := silence.Limit(ctx, 5*time.Second)
		defer cancel()
		slaves, err := c.Slaves(ctx)
		return err != nil || len(slaves) > 0
	}
	job.leader = func(ctx context.Context) string {
		ctx, cancel := silence.Limit(ctx, 5*time.Second)
		defer cancel()
		masters, _ := c.Masters(ctx)
		if i := slices.IndexFunc(masters, func(m client.Master) bool { return m.Leader }); i >= 0 {
			return masters[i].Address
		}
		return ""
	}
	job.unwritten = broken
	files := func(stdout, stderr io.Writer, incomplete *atomic.Bool) *follower {
		f := newFollower(c, stdout, stderr)
		f.broken, f.incomplete = broken, incomplete
		return f
	}
	job.stdout, job.stdoutIsData = stdout, takesData(cmd.OutOrStdout())
	job.newOutput = func(stdout io.Writer, incomplete *atomic.Bool) taskOutput { return files(stdout, stderr, incomplete) }
	switch {
	case f.count > 1 && f.stdin:
		t, err := f.interact(cmd, &job.task.Task)
		if err != nil {
			return err
		}
		job.interactive = true
		var mu sync.Mutex
		job.shared = cmdutil.NewFanout(t.in)
		job.newOutput = func(stdout io.Writer, incomplete *atomic.Bool) taskOutput {
			lines := [2]*lineWriter{{mu: &mu, out: stdout}, {mu: &mu, out: stderr}}
			return attachMember(job.shared, *t, files(lines[0], lines[1], incomplete), lines)
		}
	case f.count > 1:
		var mu sync.Mutex
		job.newOutput = func(stdout io.Writer, incomplete *atomic.Bool) taskOutput {
			lines := [2]*lineWriter{{mu: &mu, out: stdout}, {mu: &mu, out: stderr}}
			return &memberOutput{files(lines[0], lines[1], incomplete), lines}
		}
	case f.stdin || f.terminal:
		t, err := f.interact(cmd, &job.task.Task)
		if err != nil {
			return err
		}
		job.interactive = true
		job.newOutput = func(stdout io.Writer, incomplete *atomic.Bool) taskOutput {
			return newAttachment(t, files(stdout, stderr, incomplete))
		}
	}
	return job.follow(cmd.Context(), cfg)
}

// interact connects the task to this program's standard input or terminal.
func (f *runFlags) interact(cmd *cobra.Command, task *offer.Task) (*talk, error) {
	t := newTalk(cmd)
	t.interrupted = nil // an interrupt kills the task
	task.Streams.Stdin = f.stdin
	if !f.terminal {
		return t, nil
	}
	if !t.own.there() {
		return nil, cmdutil.BadFlag("terminal", "true", "must be false when meros does not run in a terminal")
	}
	size := t.own.size()
	t.raw, task.Streams.Terminal = true, &size
	if name := os.Getenv("TERM"); name != "" {
		task.Command.Environment = append(task.Command.Environment, offer.Variable{Name: "TERM", Value: name})
	}
	return t, nil
}
