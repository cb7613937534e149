package sandboxfiles

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/meros-project/meros/internal/storage/history"
)

// followed returns a Reader, and the sandbox of a task.
func followed(t testing.TB) (*Reader, string) {
	dir := t.TempDir()
	s := &Reader{Dir: func() string { return dir }}
	sandbox := filepath.Join(dir, "frameworks/f-1/tasks/t-1")
	require.NoError(t, os.MkdirAll(sandbox, 0o755))
	return s, sandbox
}

const stdoutPath = "/frameworks/f-1/tasks/t-1/stdout"

// follow asks for what comes next.
func follow(s *Reader, path, at string) (code int, data, next string, lost bool) {
	w := httptest.NewRecorder()
	query := url.Values{"path": {path}, "at": {at}}
	s.ServeFollow(w, httptest.NewRequest(http.MethodGet, "/files/follow?"+query.Encode(), nil))
	body, _ := io.ReadAll(w.Result().Body)
	return w.Code, string(body), w.Header().Get(nextHeader), w.Header().Get(lostHeader) == "true"
}

func TestWhoFollowsAFileThatIsRenamedGetsEveryByteOnce(t *testing.T) {
	t.Parallel()
	s, sandbox := followed(t)
	runs := 0
	rapid.Check(t, func(rt *rapid.T) {
		runs++
		task := filepath.Join(filepath.Dir(sandbox), fmt.Sprint("t-", runs))
		require.NoError(rt, os.MkdirAll(task, 0o755))
		name := func(i int) string {
			if i == 0 {
				return filepath.Join(task, "stdout")
			}
			return filepath.Join(task, fmt.Sprint("stdout.", i))
		}
		const keep = 3
		var all, got strings.Builder
		at, renames, lost, complete := "", 0, false, true // complete: it was begun before anything was dropped
		create := func() { require.NoError(rt, os.WriteFile(name(0), nil, 0o644)) }
		read := func() {
			code, data, next, gap := follow(s, "/frameworks/f-1/tasks/"+filepath.Base(task)+"/stdout", at)
			require.Equal(rt, 200, code)
			got.WriteString(data)
			if at == "" && renames > keep {
				complete = false
			}
			lost, at = lost || gap, next
		}
		create()
		for i := range rapid.IntRange(1, 40).Draw(rt, "steps") {
			switch rapid.SampledFrom([]string{"print", "print", "rename", "read", "read"}).Draw(rt, "step") {
			case "print":
				line := fmt.Sprintf("line %d\n", i)
				f, err := os.OpenFile(name(0), os.O_APPEND|os.O_WRONLY, 0)
				require.NoError(rt, err)
				_, err = f.WriteString(line)
				require.NoError(rt, err)
				require.NoError(rt, f.Close())
				all.WriteString(line)
			case "rename":
				for i := keep; i >= 1; i-- {
					_ = os.Rename(name(i-1), name(i))
				}
				create()
				renames++
			case "read":
				read()
			}
		}
		for range keep + 3 {
			read()
		}
		kept := ""
		for i := keep; i >= 0; i-- {
			b, _ := os.ReadFile(name(i))
			kept += string(b)
		}
		require.True(rt, strings.HasSuffix(got.String(), kept), "%q ends with %q", got.String(), kept)
		if complete && !lost {
			require.Equal(rt, all.String(), got.String())
		}
		rest := all.String()
		for line := range strings.Lines(got.String()) { // in order, and each once
			_, after, found := strings.Cut(rest, line)
			require.True(rt, found, "%q after %q", line, got.String())
			rest = after
		}
	})
}

func TestASlowReaderIsNotifiedOfWhatItMissed(t *testing.T) {
	t.Parallel()
	s, sandbox := followed(t)
	out := filepath.Join(sandbox, "stdout")
	write := func(text string) { require.NoError(t, os.WriteFile(out, []byte(text), 0o644)) }
	write("one\n")
	code, data, at, lost := follow(s, stdoutPath, "")
	require.Equal(t, 200, code)
	require.Equal(t, "one\n", data)
	require.False(t, lost)
	require.NoError(t, os.Rename(out, out+".gone")) // renamed and dropped
	write("three\n")
	_, data, at, lost = follow(s, stdoutPath, at)
	require.True(t, lost)
	require.Equal(t, "three\n", data)
	require.NoError(t, os.Truncate(out, 0))
	_, data, at, lost = follow(s, stdoutPath, at)
	require.True(t, lost)
	require.Empty(t, data)
	_, data, _, lost = follow(s, stdoutPath, at)
	require.False(t, lost)
	require.Empty(t, data)
}

func TestBadPositionsAndFilesAreRefused(t *testing.T) {
	t.Parallel()
	s, sandbox := followed(t)
	code, _, _, _ := follow(s, stdoutPath, "")
	require.Equal(t, 404, code)
	require.NoError(t, os.WriteFile(filepath.Join(sandbox, "stdout"), nil, 0o644))
	for _, at := range []string{"x", "x:", ":1", "x:-1", "x:99999999999999999999"} {
		code, body, _, _ := follow(s, stdoutPath, at)
		require.Equal(t, 400, code, at)
		require.Contains(t, body, "allowed")
	}
	code, _, _, lost := follow(s, stdoutPath, "somebody-else:3")
	require.Equal(t, 200, code)
	require.True(t, lost)
	code, _, _, _ = follow(s, "/frameworks/f-1/tasks/t-1", "")
	require.Equal(t, 400, code, "a folder")
	require.NoError(t, syscall.Mkfifo(filepath.Join(sandbox, "pipe"), 0o666))
	code, _, _, _ = follow(s, "/frameworks/f-1/tasks/t-1/pipe", "")
	require.Equal(t, 404, code, "a fifo")
	require.NoError(t, os.Symlink("/etc/passwd", filepath.Join(sandbox, "out")))
	code, _, _, _ = follow(s, "/frameworks/f-1/tasks/t-1/out", "")
	require.Equal(t, 404, code, "a link out of the slave's folder")
}

func tail(s *Reader, lines string) (code int, all string) {
	for query := (url.Values{"path": {stdoutPath}, "tail": {lines}}); ; {
		w := httptest.NewRecorder()
		s.ServeFollow(w, httptest.NewRequest(http.MethodGet, "/files/follow?"+query.Encode(), nil))
		if all += w.Body.String(); w.Code != http.StatusOK || w.Header().Get(endHeader) == "true" {
			return w.Code, all
		}
		query.Set("at", w.Header().Get(nextHeader))
	}
}

func TestFollowTailSpansRotatedFiles(t *testing.T) {
	t.Parallel()
	s, sandbox := followed(t)
	rapid.Check(t, func(rt *rapid.T) {
		printed := ""
		for _, name := range []string{"stdout.2", "stdout.1", "stdout"} {
			part := rapid.StringOfN(rapid.RuneFrom([]rune("ab\n")), 0, 8, -1).Draw(rt, name)
			require.NoError(rt, os.WriteFile(filepath.Join(sandbox, name), []byte(part), 0o644))
			printed += part
		}
		n, lines := rapid.IntRange(0, 8).Draw(rt, "tail"), slices.Collect(strings.Lines(printed))
		code, got := tail(s, fmt.Sprint(n))
		require.Equal(rt, http.StatusOK, code)
		require.Equal(rt, strings.Join(lines[max(0, len(lines)-n):], ""), got)
	})
	code, text := tail(s, "-1")
	require.Equal(t, http.StatusBadRequest, code)
	require.Contains(t, text, `tail "-1" (allowed: a number of lines from 0)`)
}

func TestFollowTailIsBoundedWithoutLineEnds(t *testing.T) {
	t.Parallel()
	s, sandbox := followed(t)
	path := filepath.Join(sandbox, "stdout")
	require.NoError(t, os.WriteFile(path, nil, 0o644))
	require.NoError(t, os.Truncate(path, 1<<30))
	_, got := tail(s, "1")
	require.Equal(t, maxTail, len(got))
}

func TestHistory_OutputIsReadBackwardsAcrossRotations(t *testing.T) {
	s, dir := followed(t)
	older, newer := strings.Repeat("o", history.OutputChunk), "newer"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "stdout.1"), []byte(older), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "stdout"), []byte(newer), 0o600))
	_, path, _ := strings.Cut(dir, "/frameworks/")
	part := history.OutputPart{Path: "/frameworks/" + path + "/stdout"}
	last, more, err := s.ReadOutputPart(part)
	require.NoError(t, err)
	require.True(t, more)
	part.Skip = int64(len(last))
	first, more, err := s.ReadOutputPart(part)
	require.NoError(t, err)
	require.False(t, more)
	require.True(t, older+newer == string(first)+string(last))
}

func TestHistory_OutputWithAGapIsNeverComplete(t *testing.T) {
	s, dir := followed(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "stdout"), []byte("part"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "stdout.gap"), nil, 0o600))
	_, path, _ := strings.Cut(dir, "/frameworks/")

	for skip, want := range map[int64]string{0: "part", 4: ""} {
		data, more, err := s.ReadOutputPart(history.OutputPart{Path: "/frameworks/" + path + "/stdout", Skip: skip})
		require.NoError(t, err)
		require.Equal(t, want, string(data))
		require.True(t, more)
	}
}
