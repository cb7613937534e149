package main

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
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

func TestOutputEscapesUsersText(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	require.NoError(t, printJSON(&out, "é\u009b\U000e0001"))
	require.Equal(t, `"é\u009b\udb40\udc01"`+"\n", out.String())
	require.Equal(t, `task \x1b[2J forged`, oneLine(errors.New("task \x1b[2J\nforged")))
}

func TestLogLinesOmitEmptyFields(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: omitEmpty})).
		Info("event", "slave", offer.SlaveID("s-1"), "task", offer.TaskID(""), "text", "", "err", nil, "count", 0, "ok", false)
	require.Regexp(t, `msg=event slave=s-1 count=0 ok=false\n$`, out.String())
}

func TestHelpGroupsEveryCommand(t *testing.T) {
	t.Parallel()
	for _, cmd := range newRoot().Commands() {
		if cmd.Name() != "help" && cmd.Name() != "version" && !cmd.Hidden {
			require.NotEmpty(t, cmd.GroupID, "add %s to commandGroups", cmd.Name())
		}
	}
}

func TestLogsAndNames(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	fails := func(code int, want string, args ...string) {
		t.Helper()
		out, errs, got := meros(t, c.args(args[0], args[1:]...)...)
		require.Equal(t, code, got, errs)
		require.Empty(t, out)
		require.Regexp(t, want, errs)
	}
	release := filepath.Join(openFolder(t), "release")
	script := `printf 'a\000\377\n'; until test -e ` + release + `; do sleep 0.1; done; echo b`
	var runs []*job
	for range 2 {
		runs = append(runs, background(t, c.args("run", "--name", "twin", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", script)...))
	}
	testenv.Eventually(t, "both run", func() bool { return c.running("twin") == 2 })
	tasks := c.tasks()
	id := tasks[0].ID
	fails(2, `task "twin" is ambiguous: it matches (run-\w+ \(twin, TASK_RUNNING in f-\d\)[,;] ){2}`, "kill", "twin")
	fails(1, `task "nothing": no such task \(meros tasks --all lists them\)`, "kill", id, "nothing")
	fails(1, `framework "marathon": no such framework`, "tasks", "--framework", "marathon")
	fails(1, `slave "s-2": no such slave`, "drain", "s-2")
	require.Len(t, list[taskRow](t, c.args("tasks", "--slave", "slave-1", "--state", "running")...), 2)

	follow := background(t, c.args("logs", "twin", "-f", "--framework", tasks[0].FrameworkID)...)
	testenv.Eventually(t, "binary output arrives unchanged", func() bool { return follow.stdout.String() == "a\x00\xff\n" })
	c.slaves[0].kill()
	fails(1, `read the output of task "`+id+`" from slave s-1: .*try again when it is back`, "logs", id)
	testenv.Eventually(t, "the follower says why it waits", func() bool { return strings.Contains(follow.stderr.String(), "slave s-1 does not answer") })
	c.slaves[0].start()
	require.NoError(t, os.WriteFile(release, nil, 0o644))
	require.Zero(t, follow.wait(), follow.stderr.String())
	require.Equal(t, "a\x00\xff\nb\n", follow.stdout.String())
	for _, run := range runs {
		require.Zero(t, run.wait(), run.stderr.String())
	}
	fails(1, "has already ended: TASK_FINISHED", "kill", id)
}
