package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	applyRelease()
	slave.Supervise(functions)
	if os.Getenv(slaveDir) != "" {
		runSlave()
	}
	os.Exit(m.Run())
}

// Inline calls need no cluster, and count for go test -cover.
func TestPoster(t *testing.T) {
	inline := task.Inline{Signals: map[string][]job.Signal{
		"p":        {{Name: "approval", Payload: []byte(`{"Approved": true}`)}},
		"rejected": {{Name: "approval", Payload: []byte(`{}`), Sender: "ann"}},
	}}
	defer inline.Close()
	p := Poster{Customer: "north", Width: 30, Height: 9}
	file, err := poster.RunInline(t.Context(), &inline, "p", p)
	require.NoError(t, err)
	content, err := file.Open(inline.WithFiles(t.Context()))
	require.NoError(t, err)
	defer content.Close()
	picture, err := io.ReadAll(content)
	require.NoError(t, err)
	whole, err := strip.RunInline(t.Context(), nil, "", Strip{Poster: p, To: 9})
	require.NoError(t, err)
	require.Equal(t, whole, string(picture))
	require.Contains(t, whole, "####")
	require.Len(t, inline.Calls, 4, "the poster and three strips")
	require.Len(t, inline.Calls["p:rows-3"].Progress, 3)

	_, err = poster.RunInline(t.Context(), &inline, "rejected", p)
	require.ErrorContains(t, err, `"ann" has rejected the proof`)
	_, err = poster.RunInline(t.Context(), &inline, "forgotten", p)
	require.ErrorContains(t, err, "no signal came in time")
	_, err = poster.RunInline(t.Context(), &inline, "empty", Poster{})
	require.ErrorContains(t, err, "the poster is 0 by 0")
	require.Equal(t, 1, inline.Calls["empty"].Attempts, "a permanent error is not retried")
}

func TestCanary(t *testing.T) {
	_, err := canary.RunInline(t.Context(), nil, "", struct{}{})
	require.NoError(t, err)
}

func TestCommand(t *testing.T) {
	var out strings.Builder
	require.NoError(t, run(t.Context(), []string{"north", "south"}, &out))
	require.Contains(t, out.String(), "poster-south: suspended, 8 strips done "+proofNote)
	require.Contains(t, out.String(), "####")
	require.Contains(t, out.String(), "strip map[succeeded:16]")
}
