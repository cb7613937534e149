package slurm

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The script and then a step write to a file that the first attempt has left.
func TestOutputFiles_OfASecondAttempt(t *testing.T) {
	const replaces = `{"ReplacesOutput":true}`
	for name, c := range map[string]struct {
		stored, pattern, stepMode string
		array                     uint64
		want, hidden              string
	}{
		"Default":        {stored: replaces, pattern: "out", want: "step", hidden: "old"},
		"StepAppends":    {stored: replaces, pattern: "out", stepMode: "append", want: "script step", hidden: "old"},
		"JobAppends":     {stored: `{"ReplacesOutput":true,"Append":true}`, pattern: "out", want: "old script step"},
		"StoredEarlier":  {stored: `{}`, pattern: "out", want: "old script step"},
		"MembersShareIt": {stored: replaces, pattern: "out-%A", array: 5, want: "old script step"},
		"ByIndex":        {stored: replaces, pattern: "out-%3a", array: 5, want: "step", hidden: "old"},
		"ByJob":          {stored: replaces, pattern: "out-%j", array: 5, want: "step", hidden: "old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			job, marks := &jobFile{Attempt: 2, Array: c.array}, t.TempDir()
			require.NoError(t, json.Unmarshal([]byte(c.stored), &job.spec))
			v := variables{"SLURM_JOB_ID": "6", "SLURM_ARRAY_JOB_ID": "5", "SLURM_ARRAY_TASK_ID": "0"}
			name := v.fileName(c.pattern)
			require.NoError(t, os.WriteFile(name, []byte("old "), 0o600))
			write := func(asked, text string) {
				file, err := (&outputFiles{job: job, asked: asked, marks: marks}).open(name, v.namesOwnFile(c.pattern))
				require.NoError(t, err)
				defer file.Close()
				_, err = file.WriteString(text)
				require.NoError(t, err)
			}
			read := func(pattern string) (text string) {
				names, _ := filepath.Glob(pattern)
				for _, name := range names {
					content, _ := os.ReadFile(name)
					text += string(content)
				}
				return strings.TrimSpace(text)
			}

			write("", "script ")
			write(c.stepMode, "step")
			require.Equal(t, c.want, read(name))
			require.Equal(t, c.hidden, read(".out*"))
		})
	}
}
