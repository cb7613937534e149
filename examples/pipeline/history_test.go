package main

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
)

// The file has a poster of version 0 that waits for its approval. It was saved from a running launcher,
// and stays for as long as such calls may be open.
func TestPoster_ContinuesVersion0(t *testing.T) {
	history, err := os.ReadFile("testdata/poster-v0.json")
	require.NoError(t, err)
	inline := task.Inline{History: history, Signals: map[string][]job.Signal{
		"poster-north": {{Name: "approval", Payload: []byte(`{"Approved": true}`)}},
	}}
	defer inline.Close()
	printSheet.StandIn(&inline, printWithoutPress)
	file, err := poster.RunInline(t.Context(), &inline, "", Order{})
	require.NoError(t, err)
	require.Len(t, inline.Calls, 2, "the poster and its print; no strip is rendered again")

	content, err := file.Open(inline.WithFiles(t.Context()))
	require.NoError(t, err)
	defer content.Close()
	picture, err := io.ReadAll(content)
	require.NoError(t, err)
	require.Contains(t, string(picture), "####")
}
