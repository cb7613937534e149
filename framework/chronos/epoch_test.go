package chronos

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/store"
)

func TestLoaded_StoredRequestedRun(t *testing.T) {
	value, err := os.ReadFile("testdata/stored-requested-run.json")
	require.NoError(t, err)
	c, err := New(Config{Store: store.Memory()})
	require.NoError(t, err)

	ev, err := c.loaded(nil, nil, []store.Entry{{Key: "r/a/1772326800000", Value: value}}, nil)
	require.NoError(t, err)
	require.True(t, ev.Runs[0].Run.Requested)
}

// The fixture has the store's entries in the format in which late runs were introduced.
func TestLoaded_StoredLateRunAndEpoch(t *testing.T) {
	text, err := os.ReadFile("testdata/stored-late.json")
	require.NoError(t, err)
	var values map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(text, &values))
	entry := func(key string) []store.Entry { return []store.Entry{{Key: key, Value: values[key]}} }

	c, err := New(Config{Store: store.Memory()})
	require.NoError(t, err)
	ev, err := c.loaded(entry("j/a"), entry("s/a"), entry("r/a/1772326800000"), nil)
	require.NoError(t, err)
	require.True(t, ev.Jobs[0].Job.Patient)
	require.True(t, ev.Jobs[0].State.Alarm)
	require.EqualValues(t, 1772330460000, ev.Jobs[0].State.MissNotice)
	require.True(t, ev.Runs[0].Run.Queued)

	const epoch, restoredAt, now = 1048579, 1772323200000, 1772400000000
	for name, x := range map[string]struct {
		stored    []store.Entry
		epoch     uint64
		now, want int64
		written   bool
	}{
		"an election":       {entry(epochKey), epoch + 1, now, restoredAt, false},
		"many elections":    {entry(epochKey), epoch + 200_000, now, restoredAt, true},
		"a restore":         {entry(epochKey), epoch + 1<<20, now, now, true},
		"a corrected clock": {entry(epochKey), epoch, restoredAt - 5, restoredAt - 5, true},
		"no record":         {nil, epoch, now, now, true},
	} {
		record, written := currentEpochRecord(x.stored, ev.Jobs, x.epoch, x.now)
		require.Equal(t, x.want, record.RestoredAt, name)
		require.Equal(t, x.written, written, name)
	}
}
