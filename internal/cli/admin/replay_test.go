package admin

import (
	"bytes"
	"encoding/base64"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/recording"
	"github.com/meros-project/meros/offer"
)

func TestAReplayShowsNoSecrets(t *testing.T) {
	t.Parallel()
	task := offer.Task{ID: "t-1", Volumes: []offer.Volume{{ContainerPath: "/key", Secret: offer.Secret("hunter2")}}}
	launch := &message.Accept{Operations: []offer.Operation{offer.Launch(task)}}
	var full bytes.Buffer
	(&replayFlags{out: &full, json: true}).print(recording.Step{Entry: recording.Entry{Event: mastercore.Received{Message: launch}}, Effects: []mastercore.Effect{mastercore.Send{Message: launch}}})
	hidden := base64.StdEncoding.EncodeToString([]byte("hunter2"))
	b, err := shown(launch)
	require.NoError(t, err)
	for _, text := range []string{full.String(), string(b)} {
		require.Contains(t, text, `"Secret":"(7 bytes)"`)
		require.NotContains(t, text, hidden)
		require.NotContains(t, text, "hunter2")
	}
}

func TestTheInstantOfAReplay(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"+90s": "2026-03-04T12:31:30.250000Z", "2026-03-04T13:00:00Z": "2026-03-04T13:00:00.000000Z", "12:45:00": "2026-03-04T12:45:00.000000Z",
		"00:10:00": "2026-03-05T00:10:00.000000Z", "12:30:00": "2026-03-04T12:30:00.000000Z", "2026-03-04T13:00:00.5+01:00": "2026-03-04T12:00:00.500000Z",
	} {
		f := replayFlags{at: text}
		at, err := f.instant(time.Date(2026, 3, 4, 12, 30, 0, 250_000_000, time.UTC))
		require.NoError(t, err)
		require.Equal(t, want, stamp(at), text)
	}
}
