package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

const (
	// roleVariable makes the test binary run main.
	roleVariable = "PIPELINE_TEST_ROLE"
	// The second release is the test binary with this text appended.
	releaseMark = "second release"
	secondStyle = " .oO@"
)

func TestMain(m *testing.M) {
	if isSecondRelease() {
		edition, houseStyle = "second", secondStyle // which adds a field to the input of each strip
	}
	slave.Supervise(functions)
	if os.Getenv(roleVariable) != "" {
		testenv.ExitWithParent()
		main()
		return
	}
	os.Exit(m.Run())
}

func isSecondRelease() bool {
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		return false
	}
	defer f.Close()
	size, _ := f.Seek(0, io.SeekEnd)
	tail := make([]byte, len(releaseMark))
	_, _ = f.ReadAt(tail, size-int64(len(tail)))
	return string(tail) == releaseMark
}

// printWithoutPress stands in for the step that needs the service.
func printWithoutPress(ctx context.Context, s Sheet) (task.File, error) {
	return task.WriteFile(ctx, func(w io.Writer) error {
		_, err := io.WriteString(w, s.Picture)
		return err
	})
}

// Inline calls need no cluster, and count for go test -cover.
func TestPoster(t *testing.T) {
	inline := task.Inline{Signals: map[string][]job.Signal{
		"p":        {{Name: "approval", Payload: []byte(`{"Approved": true}`)}},
		"rejected": {{Name: "approval", Payload: []byte(`{}`), Sender: "ann"}},
	}}
	defer inline.Close()
	printSheet.StandIn(&inline, printWithoutPress)
	p := Order{Poster: Poster{Customer: "north", Width: 30, Height: 9}}
	file, err := poster.RunInline(t.Context(), &inline, "p", p)
	require.NoError(t, err)
	content, err := file.Open(inline.WithFiles(t.Context()))
	require.NoError(t, err)
	defer content.Close()
	picture, err := io.ReadAll(content)
	require.NoError(t, err)
	whole, err := strip.RunInline(t.Context(), nil, "", Strip{Poster: p.Poster, To: 9})
	require.NoError(t, err)
	require.Equal(t, whole, string(picture))
	require.Contains(t, whole, "####")
	require.Len(t, inline.Calls, 6, "the poster, the group with its three strips, and the print")
	require.Len(t, inline.Calls["p:strips-map-0:1"].Progress, 3)

	_, err = poster.RunInline(t.Context(), &inline, "rejected", p)
	require.ErrorContains(t, err, `"ann" has rejected the proof`)
	_, err = poster.RunInline(t.Context(), &inline, "forgotten", p)
	require.ErrorContains(t, err, "no signal came in time")
	_, err = poster.RunInline(t.Context(), &inline, "empty", Order{})
	require.ErrorContains(t, err, "the poster is 0 by 0")
	require.Equal(t, 1, inline.Calls["empty"].Attempts, "a permanent error is not retried")
}

func TestCanary(t *testing.T) {
	_, err := canary.RunInline(t.Context(), nil, "", struct{}{})
	require.NoError(t, err)
}

// The program without flags is a cluster of one node.
func TestCommand(t *testing.T) {
	address := harness.Address(t)
	program := testenv.Child(roleVariable + "=node")
	program.Args = []string{program.Path, "-http", address}
	node := harness.Background(t, program)
	shop := client{t: t, addresses: []string{address}}

	shop.must(0, http.MethodPut, "/posters/p?customer=north", "Merry Mandelbrot")
	require.Contains(t, shop.must(0, http.MethodGet, "/posters/p/progress", ""), "suspended, 8 steps done: "+proofNote)
	shop.must(0, http.MethodPut, "/posters/p/approval", "")
	require.Regexp(t, `(?s)####.*\nMerry Mandelbrot\n-- first edition, print \w+\n$`, shop.must(0, http.MethodGet, "/posters/p", ""))

	for want, r := range map[int]struct{ method, path, body string }{
		http.StatusBadRequest: {http.MethodPut, "/posters/q?width=0", ""},
		http.StatusConflict:   {http.MethodPut, "/posters/p?customer=north", "another caption"},
		http.StatusNotFound:   {http.MethodGet, "/posters/q", ""},
	} {
		status, answer := shop.send(0, r.method, r.path, r.body)
		assert.Equal(t, want, status, answer)
	}
	status, answer := shop.send(0, http.MethodPut, "/posters/q", strings.Repeat("x", maxCaption+1))
	assert.Equal(t, http.StatusBadRequest, status, answer)

	require.NoError(t, node.Signal(os.Interrupt))
	require.NoError(t, node.AwaitExit(testenv.Timeout))
}

func TestClusterCodeHasAtMost80Lines(t *testing.T) {
	text, err := os.ReadFile("main.go")
	require.NoError(t, err)
	_, code, found := strings.Cut(string(text), "\n)\n") // after the imports
	require.True(t, found)
	require.LessOrEqual(t, strings.Count(code, "\n"), 80)
}

// A client sends a request to one replica, and then to the next until one gives an answer other than 503.
type client struct {
	t         *testing.T
	addresses []string
}

func (c client) send(first int, method, path, body string) (status int, answer string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*testenv.Timeout)
	defer cancel()
	for i := first; ctx.Err() == nil; i++ {
		status, answer = sendOnce(ctx, method, "http://"+c.addresses[i%len(c.addresses)]+path, body)
		if status != 0 && status != http.StatusServiceUnavailable {
			break
		}
		time.Sleep(50 * time.Millisecond) // between retries
	}
	return status, answer
}

// must may be called from any goroutine.
func (c client) must(first int, method, path, body string) string {
	status, answer := c.send(first, method, path, body)
	assert.Equal(c.t, http.StatusOK, status, "%s %s: %s", method, path, answer)
	return answer
}

// sendOnce returns status 0 if there is no whole answer.
func sendOnce(ctx context.Context, method, url, body string) (status int, answer string) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}
