package chronoscore

import (
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestTargetsFollowTheCalendarOfTheirZone(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	for name, x := range map[string]struct {
		start  time.Time
		period Period
		want   []string
	}{
		"the 31st comes back after February": {time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC), Period{Months: 1},
			[]string{"2026-01-31T12:00:00Z", "2026-02-28T12:00:00Z", "2026-03-31T12:00:00Z", "2026-04-30T12:00:00Z"}},
		"a leap day comes each year, on the 28th if need be": {time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC), Period{Months: 12},
			[]string{"2024-02-29T00:00:00Z", "2025-02-28T00:00:00Z", "2026-02-28T00:00:00Z", "2027-02-28T00:00:00Z", "2028-02-29T00:00:00Z"}},
		"a day has 23 hours in spring": {time.Date(2026, 3, 28, 9, 0, 0, 0, berlin), Period{Days: 1},
			[]string{"2026-03-28T09:00:00+01:00", "2026-03-29T09:00:00+02:00", "2026-03-30T09:00:00+02:00"}},
		"24 hours are 24 hours": {time.Date(2026, 3, 28, 9, 0, 0, 0, berlin), Period{Time: 24 * time.Hour},
			[]string{"2026-03-28T09:00:00+01:00", "2026-03-29T10:00:00+02:00"}},
	} {
		s := Schedule{Start: x.start, Period: x.period, Count: Forever}
		for i, want := range x.want {
			require.Equal(t, want, s.Target(int64(i)).Format(time.RFC3339), name)
		}
	}
}

// The search for the first target after a moment agrees with counting.
func TestAfterFindsTheFirstLaterTarget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := Schedule{Start: epoch.Add(time.Duration(rapid.IntRange(-1000, 1000).Draw(t, "start")) * time.Hour), Count: rapid.Int64Range(-1, 50).Draw(t, "count"),
			Period: Period{Months: rapid.IntRange(0, 2).Draw(t, "months"), Days: rapid.IntRange(0, 40).Draw(t, "days"), Time: time.Hour}}
		at := epoch.Add(time.Duration(rapid.IntRange(-2000, 2000).Draw(t, "at")) * 30 * time.Minute)
		want := int64(0)
		for (s.Count == Forever || want < s.Count) && !s.Target(want).After(at) {
			want++
		}
		require.Equal(t, want, s.after(at))
	})
}
