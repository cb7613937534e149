package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func TestSuggestions(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"apps scal web 3":          `meros apps has no command "scal"; did you mean meros apps scale?`,
		"apps scal web 3 --force":  "did you mean meros apps scale?",
		"help apps scal":           "did you mean meros apps scale?",
		"STATSU --json":            "did you mean meros status?",
		"scale web 3":              "meros apps scale",
		"snapshot safe x":          "did you mean meros snapshot save?",
		"tenant xyzzy":             `meros tenant has no command "xyzzy" (allowed: add, allow, list, remove)`,
		"tenant delete x":          "did you mean meros tenant remove?",
		"pool remove x":            "did you mean meros pool delete?",
		"snapshot remove x":        "(allowed: restore, save)",
		"run --disk-bandwidth 0.5": `--disk-bandwidth "0.5": must be a whole number, in MiB`,
		"batch wait x --timeout 5": `--timeout "5": must be a duration like`,
		"run --cpu 1 -- true":      "unknown flag: --cpu; did you mean --cpus?",
		"run -cpus 1 -- true":      "did you mean --cpus?",
		"logs web --folow":         "did you mean --follow?",
		"logs web --xyzzy":         "unknown flag: --xyzzy; see meros logs --help",
		"undrain s1":               "did you mean meros reactivate?",
		"apply":                    "apply: no file",
	} {
		root := NewRoot()
		root.SetArgs(strings.Fields(line))
		root.SetOut(io.Discard)
		err := root.Execute()
		require.ErrorAs(t, err, new(*cmdutil.UsageError), line)
		require.ErrorContains(t, err, want, line)
	}
}
