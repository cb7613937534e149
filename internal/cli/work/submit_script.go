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
	"github.com/meros-project/meros/internal/cli/cmdutil"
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
	if strings.Contains("\n"+s.text, "\n#SBATCH") {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "the #SBATCH lines of %s have no effect; give their options as flags, or use sbatch", path)
	}
	return s, nil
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
// need not allow execution.
func (s *batchScript) command(args []string) []string {
	const file = `"$MESOS_SANDBOX/$0"`
	start := `printf %s "$` + jobclient.ScriptVariable + `" >` + file + ` && unset ` + jobclient.ScriptVariable + ` && exec`
	for _, word := range s.interpreter {
		start += " " + cmdutil.ShellWord(word)
	}
	return slices.Concat([]string{"/bin/sh", "-c", start + " " + file + ` "$@"`, s.name}, args)
}
