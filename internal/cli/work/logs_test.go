package work

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

func escapedForScreen(output string, chunk int) string {
	var shown bytes.Buffer
	w := &screenWriter{out: &shown}
	for rest := []byte(output); len(rest) > 0; rest = rest[min(chunk, len(rest)):] {
		_, _ = w.Write(rest[:min(chunk, len(rest))])
	}
	w.finish()
	return shown.String()
}

func TestScreenWriterEscapes(t *testing.T) {
	t.Parallel()
	for output, want := range map[string]string{
		"é\t日本\r\n":              "é\t日本\r\n",
		"\x1b[1;31mred":          "\x1b[1;31mred\x1b[0m",
		"\x1b[2J\x1b]0;title\a":  `\x1b[2J\x1b]0;title\x07`,
		"\x00\xff\u009b\xe6\x97": `\x00\xff\xc2\x9b\xe6\x97`,
	} {
		require.Equal(t, want, escapedForScreen(output, 1))
		require.Equal(t, want, escapedForScreen(output, 100))
	}
}

func FuzzScreenWriter(f *testing.F) {
	f.Add("a\x1b[31m\x1b[2J\xff日", uint8(1))
	colours := regexp.MustCompile("\x1b\\[[0-9;:]*m|[\n\r\t]")
	f.Fuzz(func(t *testing.T, output string, chunk uint8) {
		shown := escapedForScreen(output, int(chunk)+1)
		require.Equal(t, escapedForScreen(output, len(output)), shown)
		require.True(t, utf8.ValidString(shown))
		require.False(t, strings.ContainsFunc(colours.ReplaceAllString(shown, ""), unicode.IsControl), "%q", shown)
	})
}

func TestCheckComplete(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		members, running, shown int
		ended, followed, fails  bool
		notice                  string
	}{
		"more than are shown":      {members: 150, shown: 100, ended: true},
		"a gap in those":           {members: 150, shown: 99, ended: true, fails: true},
		"queued":                   {members: 3, running: 1, shown: 1, notice: "only 1 of the 3 members have started"},
		"a running one is missing": {members: 3, running: 2, shown: 1, fails: true},
		"never started":            {members: 3, shown: 1, ended: true, fails: true},
		"followed to its end":      {members: 3, running: 1, shown: 1, followed: true, fails: true},
	} {
		s := &subject{kind: kindBatch, id: "a", ended: c.ended}
		s.batch = job.Job{Array: &job.Array{First: 1, Last: c.members}, Children: map[job.State]int{job.Running: c.running}}
		var notices strings.Builder
		err := s.checkComplete(c.shown, maxLogInstances, c.followed, &notices)
		require.Equal(t, c.fails, err != nil, "%s: %v", name, err)
		require.Equal(t, c.notice == "", notices.Len() == 0, name)
		require.Contains(t, notices.String(), c.notice, name)
	}
}
