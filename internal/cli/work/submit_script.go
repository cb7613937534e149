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
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer"
)

const (
	// scriptVariable carries a script to its task. Unlike an argument, it is hidden from other users.
	scriptVariable = "MEROS_SCRIPT"
	// maxScript stays below the 128 KiB that Linux allows for one variable.
	maxScript = 100 << 10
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
	content, err := io.ReadAll(io.LimitReader(from, maxScript+1))
	if err != nil {
		return nil, cmdutil.Usagef("script %q: %v", path, err)
	}
	s, err := parseBatchScript(name, string(content))
	if err != nil {
		return nil, cmdutil.Usagef("script %q: %v", path, err)
	}
	if strings.Contains("\n"+s.text, "\n#SBATCH") {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "the #SBATCH lines of %s have no effect; give their options as flags", path)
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

// parseBatchScript removes a byte order mark and the carriage returns of Windows and old Macintosh line
// ends, which no shell accepts.
func parseBatchScript(name, content string) (*batchScript, error) {
	text := strings.ReplaceAll(strings.TrimPrefix(content, "\ufeff"), "\r\n", "\n")
	if !strings.Contains(strings.TrimSuffix(text, "\n"), "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	switch {
	case strings.HasPrefix(text, "\xff\xfe"), strings.HasPrefix(text, "\xfe\xff"):
		return nil, errors.New("it begins with the byte order mark (BOM) of UTF-16; save it as UTF-8")
	case strings.Contains(text, "\x00"):
		return nil, errors.New("it is not text; to run a program of the slaves, write -- before it")
	case len(content) > maxScript:
		return nil, fmt.Errorf("it is too large (allowed: %d KiB); fetch larger files with --uri", maxScript>>10)
	case !utf8.ValidString(text):
		return nil, errors.New("it is not UTF-8, the only encoding that is allowed")
	case strings.TrimSpace(text) == "":
		return nil, errors.New("it is empty")
	}
	if name == "stdout" || name == "stderr" { // the sandbox has those
		name += ".script"
	}
	if rest := strings.TrimLeft(text, " \t\n"); strings.HasPrefix(rest, "#!") && rest != text {
		// The blank lines move below the #! line, so that errors still have the right line numbers.
		first, body, _ := strings.Cut(rest, "\n")
		text = first + "\n" + strings.Repeat("\n", strings.Count(text[:len(text)-len(rest)], "\n")) + body
	}
	s := &batchScript{name: strings.ToValidUTF8(name, "_"), text: text, interpreter: []string{"/bin/sh"}}
	first, _, _ := strings.Cut(text, "\n")
	line, named := strings.CutPrefix(first, "#!")
	if line = strings.TrimSpace(line); named && line != "" {
		// As for the kernel, all that follows the interpreter is one argument.
		s.interpreter = []string{line}
		if i := strings.IndexAny(line, " \t"); i >= 0 {
			s.interpreter = []string{line[:i], strings.TrimSpace(line[i:])}
		}
	}
	return s, nil
}

// command writes the script to the sandbox and runs it. It calls the interpreter itself, so the sandbox
// need not allow execution.
func (s *batchScript) command(args []string) []string {
	const file = `"$MESOS_SANDBOX/$0"`
	start := `printf %s "$` + scriptVariable + `" >` + file + ` && unset ` + scriptVariable + ` && exec`
	for _, word := range s.interpreter {
		start += " " + cmdutil.ShellWord(word)
	}
	return slices.Concat([]string{"/bin/sh", "-c", start + " " + file + ` "$@"`, s.name}, args)
}
