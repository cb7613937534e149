package journal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

func TestClock_TasksKeepTheirAge(t *testing.T) {
	accepted := time.Now().Add(-time.Second)
	journal, _, err := appendBlock([]byte(journalMagic), int64(len(journalMagic)), []slavecore.Record{&slavecore.Boot{ID: "boot"},
		&slavecore.Launched{Framework: &offer.Framework{ID: "f"}, Task: &offer.Task{ID: "t"}, At: accepted},
		&slavecore.Launched{Framework: &offer.Framework{ID: "f"}, Task: &offer.Task{ID: "older"}, At: accepted.Add(-time.Second)}})
	require.NoError(t, err)
	for _, wrong := range []time.Duration{48 * time.Hour, -48 * time.Hour} {
		for boot, want := range map[string]time.Time{"boot": accepted.Add(wrong), "another": accepted} {
			records, _, err := readJournal(journal)
			require.NoError(t, err)
			RedateLaunches(records, boot, time.Now().Add(wrong), process.Clock())
			require.WithinDuration(t, want, records[1].(*slavecore.Launched).At, time.Minute)
			require.Equal(t, time.Second, records[1].(*slavecore.Launched).Uptime-records[2].(*slavecore.Launched).Uptime)
		}
	}
}
