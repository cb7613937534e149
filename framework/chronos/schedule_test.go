package chronos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
)

func TestSchedulesAreReadAsTheirZoneHasThem(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	defer func(own *time.Location) { time.Local = own }(time.Local) // the machine's own has no say
	time.Local = berlin
	now := time.Date(2026, 3, 27, 12, 0, 0, 0, time.UTC)
	var z zones
	for _, x := range []struct {
		text, zone string
		want       []string // in UTC
	}{
		{"R/2026-03-28T09:00:00Z/P1D", "", []string{"03-28 09:00:00", "03-29 09:00:00"}},
		{"R/2026-03-28T09:00:00+01:00/P1D", "", []string{"03-28 08:00:00", "03-29 08:00:00"}},
		{"R/2026-03-28T09:00:00Z/P1D", "Europe/Berlin", []string{"03-28 08:00:00", "03-29 07:00:00"}}, // the zone's name goes before
		{"R/2026-03-28/PT12H", "", []string{"03-28 00:00:00", "03-28 12:00:00"}},
		{"R//PT1H30M", "", []string{"03-27 12:00:00", "03-27 13:30:00"}},
		{"0 9 * * *", "Europe/Berlin", []string{"03-28 08:00:00", "03-29 07:00:00"}},
		{"30 2 * * *", "Europe/Berlin", []string{"03-28 01:30:00", "03-29 01:30:00", "03-30 00:30:00"}}, // 2:30 is not there on the 29th
		{"0 9 * * *", "PST", []string{"03-27 16:00:00", "03-28 16:00:00"}},
		// 2:30 does not exist on the first day, west and east of UTC, and is back on the second.
		{"R/2031-03-09T02:30:00Z/P1D", "America/New_York", []string{"03-09 07:30:00", "03-10 06:30:00"}},
		{"R/2031-03-08T02:30:00Z/P1D", "America/New_York", []string{"03-08 07:30:00", "03-09 07:30:00", "03-10 06:30:00"}},
		{"R/2026-03-29T02:30:00Z/P1D", "Europe/Berlin", []string{"03-29 01:30:00", "03-30 00:30:00"}},
		{"R/2026-10-24T02:30:00Z/P1D", "Europe/Berlin", []string{"10-24 00:30:00", "10-25 00:30:00", "10-26 01:30:00"}}, // the first of two
		{"R/2026-10-25T02:30:00+01:00/P1D", "Europe/Berlin", []string{"10-25 01:30:00", "10-26 01:30:00"}},              // the second, by its offset
		{"0 9 * * *", "GMT-03:30", []string{"03-27 12:30:00"}},
		{"0 9 * * *", "+0530", []string{"03-28 03:30:00"}},
		{"*/60 */24 * * *", "", []string{"03-28 00:00:00", "03-29 00:00:00"}},
		{"@hourly", "", []string{"03-27 13:00:00", "03-27 14:00:00"}},
		{"0 0 1 * fri", "", []string{"04-01 00:00:00", "04-03 00:00:00"}}, // one of both is enough
	} {
		s, kept, bad := z.parseSchedule(x.text, x.zone, now)
		require.Nil(t, bad, x.text)
		again, _, bad := z.parseSchedule(kept, x.zone, now.Add(100*time.Hour))
		require.Nil(t, bad, kept)
		require.True(t, s.Anew || s.Equal(again), kept)
		for _, s := range []*chronoscore.Schedule{s, again} { // what is kept means the same later
			at := now
			for i, want := range x.want {
				if s.Calendar != nil {
					at = s.Calendar.Next(at)
				} else {
					at = s.Target(int64(i))
				}
				require.Equal(t, want, at.UTC().Format("01-02 15:04:05"), "%s, %s: %d", x.text, kept, i)
			}
		}
	}
}

// In autumn an hour comes twice: a fixed time is due once, and what is due all the time goes on.
func TestACrontabIsDueOnceInTheHourThatComesTwice(t *testing.T) {
	var z zones
	at := time.Date(2026, 10, 24, 12, 0, 0, 0, time.UTC)
	s, _, bad := z.parseSchedule("30 2 * * *", "Europe/Berlin", at)
	require.Nil(t, bad)
	first := s.Calendar.Next(at)
	require.Equal(t, "2026-10-25T00:30:00Z", first.UTC().Format(time.RFC3339))
	require.Equal(t, "2026-10-26T01:30:00Z", s.Calendar.Next(first).UTC().Format(time.RFC3339))
	s, _, bad = z.parseSchedule("30 * * * *", "Europe/Berlin", at)
	require.Nil(t, bad)
	require.Equal(t, "2026-10-25T01:30:00Z", s.Calendar.Next(first).UTC().Format(time.RFC3339))
}

func TestAnotherCrontabOrZoneIsAnotherSchedule(t *testing.T) {
	var z zones
	read := func(text, zone string) *chronoscore.Schedule {
		s, _, bad := z.parseSchedule(text, zone, time.Date(2026, 3, 27, 12, 0, 0, 0, time.UTC))
		require.Nil(t, bad)
		return s
	}
	s := read("0 9 * * *", "PST")
	require.True(t, s.Equal(read("0 9 * * *", "America/Los_Angeles")))
	require.False(t, s.Equal(read("0 9 * * *", "")))
	require.False(t, s.Equal(read("0 8 * * *", "PST")))
	require.False(t, s.Equal(read("R//P1D", "PST")))
}
