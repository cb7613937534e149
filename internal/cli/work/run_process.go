package work

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxGrace bounds --grace, for which preemption and drains wait too.
const maxGrace = 24 * time.Hour

// A timeFlag is a duration that may also have days, or be written as for Slurm.
type timeFlag time.Duration

func (*timeFlag) Type() string { return "duration" }

func (d *timeFlag) String() string {
	if *d == 0 {
		return "0" // the help shows no default then
	}
	return time.Duration(*d).String()
}

func (d *timeFlag) Set(text string) error {
	parsed, err := jobclient.ParseTime(text)
	*d = timeFlag(parsed)
	return err
}

// parseLabels reads the values of --label.
func parseLabels(texts []string) (map[string]string, error) {
	labels := map[string]string{}
	for _, text := range texts {
		key, value, found := strings.Cut(text, "=")
		if _, twice := labels[key]; !found || twice || key == "" {
			return nil, cmdutil.BadFlag("label", text, "must be KEY=VALUE, once for each key")
		}
		labels[key] = value
	}
	return labels, nil
}

// describeProcess adds --grace, the disk limits, --runner, --label, --inherit-env and --chdir to a task.
func (f *runFlags) describeProcess(cmd *cobra.Command, spec *launcher.Task) error {
	t := &spec.Task
	if t.Kill.Grace = f.grace; f.grace > maxGrace {
		return cmdutil.BadFlag("grace", f.grace.String(), "must be at most 24h")
	} else if f.grace == 0 && cmd.Flags().Changed("grace") {
		t.Kill.Grace = -1
	}
	if err := f.diskIO.Validate(); err != nil {
		return cmdutil.Usagef("%s", strings.Replace(err.Error(), "disk ", "--disk-", 1))
	}
	t.DiskIO = f.diskIO
	if err := offercheck.ValidateRunner(f.runner); f.runner != "" && err != nil {
		return cmdutil.Usagef("--%v", err)
	}
	t.Runner = f.runner
	labels, err := parseLabels(f.labels)
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		t.Labels = append(t.Labels, resource.Label{Key: key, Value: labels[key]})
	}
	if f.inherit {
		inherited, withheld := jobclient.Environment(os.Environ())
		if len(withheld) > 0 {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "--inherit-env leaves out %s: a credential of the cluster, or not UTF-8", strings.Join(withheld, ", "))
		}
		t.Command.Environment = append(slices.DeleteFunc(inherited, func(v offer.Variable) bool {
			return slices.ContainsFunc(t.Secrets, func(s offer.SecretRef) bool { return s.Variable == v.Name })
		}), t.Command.Environment...)
	}
	if !cmd.Flags().Changed("chdir") {
		return nil
	}
	dir, err := absolutePath(f.chdir)
	if err != nil || f.chdir == "" {
		return cmdutil.BadFlag("chdir", f.chdir, "must be a directory of the slaves, absolute or relative to an existing one here")
	}
	spec.Process = &launcher.Process{Directory: dir}
	return checkProcess(spec)
}

// absolutePath resolves a path of the slaves against this program's directory.
func absolutePath(name string) (string, error) {
	if path.IsAbs(name) {
		return name, nil
	}
	name, err := cmdutil.AbsolutePath(name)
	return filepath.ToSlash(name), err
}

// processFlags translates the fields that ValidateTask names.
var processFlags = strings.NewReplacer("launcher: Task.Process.Directory", "--chdir", "launcher: Task.Process.Stdout", "--stdout",
	"launcher: Task.Process.Stderr", "--stderr")

func checkProcess(spec *launcher.Task) error {
	if spec.Task.Command.Value == "" {
		return cmdutil.Usagef("--chdir, --stdout and --stderr need a command after --; they do not apply to the entry point of --image")
	}
	probe := launcher.Task{Task: offer.Task{ID: "probe", Resources: spec.Task.Resources, Command: &offer.Command{Value: "probe"}}, Process: spec.Process}
	if err := launcher.ValidateTask(&probe, core.Config{}); err != nil {
		return cmdutil.Usagef("%s", processFlags.Replace(err.Error()))
	}
	return nil
}

// submitProcessFlags are those that only a stored job has: meros run shows the output, and times the
// limit itself.
type submitProcessFlags struct {
	stdout, stderr string
	append         bool
	warn           string
}

func (f *submitProcessFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.stdout, "stdout", "", "`FILE` on the slave for the output, relative to --chdir or else to this directory; %j is the job's ID, %A and %a\n"+
		"its array and index, %t the rank, %r the attempt, %x the name and %N the host; the sandbox by default")
	flags.StringVar(&f.stderr, "stderr", "", "`FILE` for standard error, with the same patterns; that of --stdout by default")
	flags.BoolVar(&f.append, "append", false, "keep what the files of --stdout and --stderr already have")
	flags.StringVar(&f.warn, "warn", "", "send the command a signal some time before --max-time, as `SIGNAL@TIME[,all]`, such as USR1@5m;\n"+
		"with all, each of its processes gets it; none by default")
}

// parentSteps matches a path up to its last "..", unless a pattern comes before that.
var parentSteps = lazy.Regexp(`^([^%]*/)?\.\./`)

func (f *submitProcessFlags) apply(spec *launcher.Task) (err error) {
	if f.warn != "" {
		if spec.Task.Warning, err = parseWarning(f.warn, spec.Task.MaxCompletion); err != nil {
			return cmdutil.BadFlag("warn", f.warn, err.Error())
		}
	}
	if f.stdout+f.stderr == "" {
		if f.append {
			return cmdutil.BadFlag("append", "true", "needs --stdout or --stderr")
		}
		return nil
	}
	p := cmp.Or(spec.Process, &launcher.Process{})
	p.Stdout, p.Stderr, p.Append, spec.Process = f.stdout, f.stderr, f.append, p
	if err := checkProcess(spec); err != nil {
		return err
	}
	for _, name := range []*string{&p.Stdout, &p.Stderr} {
		if *name != "" && !path.IsAbs(*name) && p.Directory == "" {
			parents := parentSteps().FindString(*name)
			start, err := absolutePath(parents)
			if err != nil {
				return err
			}
			*name = path.Join(strings.ReplaceAll(start, "%", "%%"), (*name)[len(parents):])
		}
	}
	return nil
}

// parseWarning reads SIGNAL@TIME[,all]. Its error says what is allowed.
func parseWarning(text string, limit time.Duration) (*offer.TimeWarning, error) {
	text, all := strings.CutSuffix(strings.ToLower(text), ",all")
	name, before, found := strings.Cut(text, "@")
	if !found {
		return nil, errors.New("must be SIGNAL@TIME, as in USR1@5m")
	}
	number, badSignal := jobclient.ParseSignal(name)
	d, badTime := jobclient.ParseTime(before)
	switch err := cmp.Or(badSignal, badTime); {
	case err != nil:
		return nil, err
	case limit == 0:
		return nil, errors.New("needs --max-time")
	case d == 0 || d >= limit:
		return nil, errors.New("must have a TIME above zero and below --max-time")
	}
	return &offer.TimeWarning{Signal: offer.Signal{Number: number, All: all}, Before: d}, nil
}
