package queue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The entries are those of a leader that had run for two hours, and whose clock was then 4 hours ahead.
func TestClock_Fixture(t *testing.T) {
	w := newWorld(t)
	w.store["launcher/clock"] = []byte(`{"running_ns":7200000000000,"segments":[{"from_ns":0,"offset_ns":1767218400000000000}]}`)
	w.store["launcher/periodic/p"] = []byte(`{"Name":"p","Cron":"0 * * * *","Last":1767240000000000000,` +
		`"Unserved":[[1767229200000000000,1767236400000000000]]}`)
	w.lead()
	require.Equal(t, 2*time.Hour, w.q.running.Running)
	require.Equal(t, w.start.Add(2*time.Hour), w.q.schedules.list()[0].Next)
}
