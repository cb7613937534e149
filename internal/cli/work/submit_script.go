package work

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/slurm"
	"github.com/meros-project/meros/offer"
)

// A batchScript is a file that meros submit copies into a job.
type batchScript struct {
	name        string // of its copy in the sandbox
	text        string
	interpreter []string
}

// readBatchScript reads a file, or standard input for "-".
func readBatchScript(cmd *cobra.Command, path string) (*batchScript, error) {
	name, from := "script", cmd.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, cmdutil.Usagef("script %q: no such file; to run a command of the slaves, write -- before it", path)
		} else if err != nil {
			return nil, cmdutil.Usagef("script %q: %v", path, errors.Unwrap(err))
		}
		defer file.Close()
		name, from = filepath.Base(path), file
	}
	s, err := parseBatchScript(name, from)
	if err != nil {
		return nil, cmdutil.Usagef("script %q: %v", path, err)
	}
	return s, checkDirectives(cmd, path, s.text)
}

// decisiveDirectives are the options of sbatch that say how often a script runs, or after which jobs.
var decisiveDirectives = []struct {
	option  string
	isCount bool     // 1 is the same as none
	flags   []string // each replaces the option
}{
	{"array", false, []string{"array"}},
	{"dependency", false, []string{"after", "after-any", "after-failure"}},
	{"ntasks", true, []string{"count"}},
	{"ntasks-per-node", true, []string{"count"}},
	{"nodes", true, []string{"count"}},
}

// checkDirectives refuses a script that would give another result without its #SBATCH, #PBS or #BSUB lines.
func checkDirectives(cmd *cobra.Command, path, script string) error {
	directives := slurm.Directives(script)
	for _, d := range decisiveDirectives {
		value := directives[d.option]
		least, _, _ := strings.Cut(value, "-")
		matters := value != "" && !(d.isCount && least == "1")
		if matters && !slices.ContainsFunc(d.flags, cmd.Flags().Changed) {
			return cmdutil.Usagef("script %q: its line #SBATCH --%s=%.80s would have no effect; use sbatch, or give --%s before the script",
				path, d.option, value, d.flags[0])
		}
	}

	if line := slurm.ForeignArray(script); line != "" && !cmd.Flags().Changed("array") {
		return cmdutil.Usagef("script %q: its line %.80q would have no effect; give --array before the script, or remove the line", path, line)
	}

	if len(directives) > 0 {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "the #SBATCH lines of %s have no effect; give their options as flags, or use sbatch", path)
	}
	return nil
}

// slurmVariable matches where a script or a command reads a variable of Slurm, in any language.
var slurmVariable = regexp.MustCompile(`\bSLURM_[A-Z_]+`)

// slurmEquivalents has the variables that replace those of Slurm.
var slurmEquivalents = map[string]string{"SLURM_JOB_ID": "MEROS_JOB_ID", "SLURM_JOBID": "MEROS_JOB_ID", "SLURM_ARRAY_JOB_ID": "MEROS_ARRAY_ID",
	"SLURM_PROCID": "MEROS_RANK", "SLURM_NTASKS": "MEROS_COUNT", "SLURM_LOCALID": "MEROS_LOCAL_RANK", "SLURM_JOB_NODELIST": "MEROS_HOSTS",
	"SLURM_NODEID": "MEROS_HOST_RANK", "SLURM_NNODES": "MEROS_HOST_COUNT", "SLURM_CPUS_PER_TASK": "MEROS_CPUS", "SLURM_MEM_PER_NODE": "MEROS_MEM"}

// warnOfSlurmVariables names those that a job mentions and will not have.
func warnOfSlurmVariables(cmd *cobra.Command, text string, set []offer.Variable) {
	var unset []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slurmVariable.FindAllString(text, -1)))) {
		switch {
		case slices.ContainsFunc(set, func(v offer.Variable) bool { return v.Name == name }):
		case name == jobvars.SlurmArrayIndex && cmd.Flags().Changed("array"):
		case name == jobvars.SlurmArrayIndex:
			unset = append(unset, name+" (give --array)")
		case slurmEquivalents[name] != "":
			unset = append(unset, name+" (use "+slurmEquivalents[name]+")")
		default:
			unset = append(unset, name)
		}
	}
	if len(unset) > 0 {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: the job will not have %s", strings.Join(unset, ", "))
	}
}

func parseBatchScript(name string, from io.Reader) (*batchScript, error) {
	text, err := jobclient.ReadScript(from)
	if errors.Is(err, jobclient.ErrNotText) {
		return nil, fmt.Errorf("%w; to run a program of the slaves, write -- before it", err)
	} else if err != nil {
		return nil, err
	}
	if name == "stdout" || name == "stderr" { // the sandbox has those
		name += ".script"
	}
	s := &batchScript{name: strings.ToValidUTF8(name, "_"), text: text, interpreter: jobclient.Interpreter(text)}
	if s.interpreter == nil {
		s.interpreter = []string{"/bin/sh"}
	}
	return s, nil
}

// command writes the script to the sandbox and runs it. It calls the interpreter itself, so the sandbox
// need not allow execution. Restore is the result of carryVariables.
func (s *batchScript) command(args []string, restore string) []string {
	const file = `"$MESOS_SANDBOX/$0"`
	const write = `printf %s "$` + jobclient.ScriptVariable + `" >` + file + ` && unset ` + jobclient.ScriptVariable
	words := ""
	for _, word := range s.interpreter {
		words += cmdutil.ShellWord(word) + " "
	}
	words += file + ` "$@"`

	start := write + " && exec " + words
	if restore != "" {
		start = write + " || exit; set -- " + words + "; " + restore + `exec "$@"`
	}
	return slices.Concat([]string{"/bin/sh", "-c", start, s.name}, args)
}

// carryVariables copies the variables and secrets that /bin/sh would drop, and returns the shell
// commands that restore them.
func carryVariables(t *offer.Task) (restore string) {
	var names []string
	for _, v := range t.Command.Environment {
		if carrier := shellword.Carrier(v.Name); carrier != "" {
			names = append(names, v.Name)
			t.Command.Environment = append(t.Command.Environment, offer.Variable{Name: carrier, Value: v.Value})
		}
	}
	for _, secret := range t.Secrets {
		if carrier := shellword.Carrier(secret.Variable); carrier != "" {
			names = append(names, secret.Variable)
			secret.Variable = carrier
			t.Secrets = append(t.Secrets, secret)
		}
	}
	return shellword.Restore(names)
}
