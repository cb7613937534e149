package slurm

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

// version is that of the Slurm whose formats the commands follow. Tools compare it as a number.
const version = "22.05.8"

// How long a command waits for a leader. Tools give a query 10 seconds and repeat it, but they give up
// on a submission that fails.
const (
	queryWait  = 8 * time.Second
	changeWait = 25 * time.Second
)

// names lists the commands.
var names = strings.Fields("sbatch srun squeue sacct scancel sinfo scontrol sacctmgr sshare")

type command struct {
	operands string // for --help
	options  optionTable
	// launches is set if the first operand ends the options. A bad option then has exit status 255.
	launches bool
	run      func(*call) error
}

var commands = map[string]command{
	"sbatch":   {"[SCRIPT [ARGUMENT...]]", sbatchOptions, true, sbatch},
	"srun":     {"PROGRAM [ARGUMENT...]", srunOptions, true, srun},
	"squeue":   {"", squeueOptions, false, squeue},
	"sacct":    {"", sacctOptions, false, sacct},
	"scancel":  {"[JOB...]", scancelOptions, false, scancel},
	"sinfo":    {"", sinfoOptions, false, sinfo},
	"scontrol": {scontrolOperands, scontrolOptions, false, scontrol},
	"sacctmgr": {"list account|association|user|cluster|qos [format=FIELD,...]", sacctmgrOptions, false, sacctmgr},
	"sshare":   {"", sshareOptions, false, sshare},
}

// A call is one run of a command.
type call struct {
	ctx     context.Context
	name    string
	in      io.Reader
	out     *bufio.Writer
	errOut  io.Writer
	options options
	args    []string
	now     time.Time
	// instead is set to the arguments of the meros command that is to do the work.
	instead []string

	// connect sets these.
	flags  cmdutil.MasterFlags
	master *client.Client
	do     jobclient.Transport
	jobs   *jobclient.Client
	own    *jobFile // nil unless the job's own token is in use
	// failure is the first error of a request that a column has made.
	failure error
}

// Main does the work of a process that has the name of one of Slurm's commands, or is a job's agent,
// and exits. Otherwise it returns the command line with which the meros command goes on.
func Main(argv []string) []string {
	jobvars.HasSlurmAgent = true
	if len(argv) == 0 {
		return argv
	}
	if argv[0] == agentName && os.Getenv(roleVariable) == agentName {
		os.Exit(runAgent(argv[1:]))
	}
	if argv[0] == limiterName && len(argv) > 3 {
		fmt.Fprintf(os.Stderr, "meros: cannot run %s: %v\n", argv[3], execWithLimits(argv[1], argv[2], argv[3:]))
		os.Exit(exitNotStarted)
	}
	name := strings.TrimSuffix(filepath.Base(argv[0]), ".exe")
	if _, is := commands[name]; !is {
		return argv
	}
	c := &call{ctx: context.Background(), name: name, in: os.Stdin, out: bufio.NewWriterSize(os.Stdout, 64<<10), errOut: os.Stderr, now: time.Now()}
	if status := c.execute(argv[1:]); status != 0 || c.instead == nil {
		os.Exit(status)
	}
	return c.instead
}

// execute returns the exit status.
func (c *call) execute(args []string) int {
	cmd := commands[c.name]
	var err error
	switch c.options, c.args, err = cmd.options.parse(args, !cmd.launches); {
	case err != nil:
	case c.options.has("help"), c.options.has("usage"):
		fmt.Fprintf(c.out, "Usage: %s [OPTION...] %s\n\nThis is Meros's %[1]s; see docs/slurm.md.\n%[3]s", c.name, cmd.operands, cmd.options.help())
	case c.options.has("version"):
		fmt.Fprintln(c.out, "slurm", version)
	case cmd.operands == "" && len(c.args) > 0:
		err = fmt.Errorf("argument %.80q: only options are allowed", c.args[0])
	default:
		if !cmd.launches { // these have further sources of options
			err = c.checkOptions(cmd.options)
		}
		if err == nil {
			err = cmd.run(c)
		}
		err = cmp.Or(err, c.failure)
	}
	if flushed := c.out.Flush(); err == nil {
		err = flushed
	}
	if code, is := errors.AsType[cmdutil.ExitCode](err); is || err == nil {
		return int(code)
	}
	c.report(err)
	if _, is := errors.AsType[*optionError](err); is && cmd.launches {
		return 255
	}
	return 1
}

func (c *call) report(err error) {
	fmt.Fprintf(c.errOut, "%s: error: %s\n", c.name, cmdutil.OneLine(err))
}

func (c *call) warn(format string, args ...any) {
	if !c.options.has("quiet") {
		cmdutil.PrintLine(c.errOut, "%s: warning: %s", c.name, fmt.Sprintf(format, args...))
	}
}

// checkOptions warns of those that are ignored. It refuses another cluster, where a job's number would
// mean another job.
func (c *call) checkOptions(table optionTable) error {
	for _, o := range table {
		if o.use == ignored && c.options.has(o.names[0]) {
			c.warn("--%s has no effect on Meros, and is ignored", o.names[0])
		}
	}
	here := func(name string) bool { return strings.EqualFold(name, "all") || strings.EqualFold(name, clusterName) }
	if names := c.options.list("clusters"); len(names) > 0 && !slices.ContainsFunc(names, here) {
		return badValue("clusters", c.options.last("clusters"), "must be "+clusterName+" or all; MEROS_CONTEXT chooses another cluster")
	}
	return c.checkExport()
}

// connect calls do with clients for the cluster of the user's environment or context.
func (c *call) connect(leaderWait time.Duration, do func() error) error {
	cmd := &cobra.Command{Use: c.name}
	c.flags.Add(cmd)
	if err := cmdutil.ApplyConnectionSettings(cmd); err != nil {
		return err
	}
	c.flags.LeaderWait, c.flags.AwaitRestart = leaderWait, true
	err := c.flags.With(func(master *client.Client) error {
		c.master = master
		c.do = func(ctx context.Context, method, path string, in, out any) error {
			return master.Do(ctx, method, launcherPath+path, in, out)
		}
		c.jobs = jobclient.New(c.do)
		return do()
	})
	if err != nil && c.master == nil && os.Getenv(jobFileVariable) != "" {
		return fmt.Errorf("%w; in a job, this command needs your own context, on the shared file system", err)
	}
	return err
}

const launcherPath = "/service/" + jobclient.BuiltIn
