package runclock

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const day = 24 * time.Hour

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// The fixture ran for an hour, was off for a day, and ran for another hour.
func TestClock_Fixture(t *testing.T) {
	stored, err := os.ReadFile("testdata/v1.json")
	require.NoError(t, err)
	c := Load(stored)
	require.JSONEq(t, string(stored), string(c.Encode()))
	require.Equal(t, day, c.Observe(epoch.Add(2*day+2*time.Hour)))
	require.Equal(t, epoch.Add(30*time.Minute), c.Cutoff(90*time.Minute).UTC())
	require.Zero(t, c.Cutoff(3*time.Hour).Unix())
	require.Equal(t, time.Hour, c.RanAfter(epoch.Add(day/2)))
	require.Zero(t, Load(stored[:20]))
}

// A service crashes and returns with any date. No record expires early, and all do in the end.
func TestClock_NothingExpiresEarly(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var c Clock
		var stored []byte
		var dates []time.Time // of a record for each hour of running
		now := epoch
		observe := func() {
			c.Observe(now)
			if c.SaveDue() {
				stored = c.Encode()
				c.Saved()
			}
		}
		for hour := range 200 {
			if random.IntN(4) == 0 {
				c = Load(stored)
				now = epoch.Add(time.Duration(random.IntN(2000)-1000) * time.Hour)
			}
			observe()
			dates = append(dates, now)
			for born, date := range dates {
				if date.Before(c.Cutoff(day)) {
					require.GreaterOrEqual(t, hour-born, 24, "seed %d", seed)
					require.GreaterOrEqual(t, now.Sub(date), day, "seed %d", seed)
				}
			}
			now = now.Add(time.Hour)
			observe()
		}
		c.Observe(now.Add(day))
		require.Equal(t, now, c.Cutoff(day).UTC())
	}
}
