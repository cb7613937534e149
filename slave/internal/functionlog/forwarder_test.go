package functionlog

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
)

// forwardFiles forwards a function's stdout and its rotated files, which are given newest first.
func forwardFiles(t *testing.T, contents ...string) (lines []string, skipped bool) {
	dir := t.TempDir()
	sandbox := filepath.Join(dir, "frameworks/f-1/tasks/t-1")
	require.NoError(t, os.MkdirAll(sandbox, 0o755))
	l := New(slog.New(slog.DiscardHandler), 0, &sandboxfiles.Reader{Dir: func() string { return dir }})
	l.Watch(&isolation.Spec{Container: "c", Framework: "f-1", Task: "t-1", Function: "f"}, false)
	for i, text := range contents {
		name := strings.TrimSuffix(fmt.Sprint("stdout.", i), ".0")
		require.NoError(t, os.WriteFile(filepath.Join(sandbox, name), []byte(text), 0o644))
	}
	l.Finish("c")
	for len(l.queue) > 0 {
		lines = append(lines, (<-l.queue).text)
	}
	return lines, l.skipped.Load()
}

// Each file takes a read, as each write of a function does that prints during a poll.
func TestFunctionLog_KeepsLinesThatArriveInSmallParts(t *testing.T) {
	lines, skipped := forwardFiles(t, "six", "five\n", "four\n", "ree\r\n", "two\nth", "one\n")
	require.Equal(t, []string{"one", "two", "three", "four", "five", "six"}, lines)
	require.False(t, skipped)
}

func TestFunctionLog_SkipsAFlood(t *testing.T) {
	lines, skipped := forwardFiles(t, "first\n"+strings.Repeat("x", 2*maxForwardedBytes)+"\nlast\n")
	require.Equal(t, []string{"first"}, lines)
	require.True(t, skipped)
}
