package calendar

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCrontab_DaysRelativeToTheMonth(t *testing.T) {
	berlin, err := new(Zones).Load("Europe/Berlin")
	require.NoError(t, err)
	for text, want := range map[string][]string{
		"30 2 L * *":       {"01-31 02:30", "02-29 02:30", "03-31 03:30", "04-30 02:30"}, // the clocks skip 02:30 on 31 March
		"0 9 l 2 *":        {"02-29 09:00", "02-28 09:00"},
		"0 9 L-2 * *":      {"01-29 09:00", "02-27 09:00"},
		"0 9 15,L * *":     {"01-15 09:00", "01-31 09:00", "02-15 09:00"},
		"0 9 LW 3,6 *":     {"03-29 09:00", "06-28 09:00"},
		"0 9 1W 6,9 *":     {"06-03 09:00", "09-02 09:00"}, // never in the month before
		"0 9 * * fri#3":    {"01-19 09:00", "02-16 09:00"},
		"0 9 * * 7#5":      {"03-31 09:00", "06-30 09:00"},
		"0 9 * * FRI#L":    {"01-26 09:00", "02-23 09:00"},
		"0 9 * JUL 5L":     {"07-26 09:00", "07-25 09:00"},
		"0 9 * * 1l,FRIL ": {"01-26 09:00", "01-29 09:00"},
		"0 9 L * mon#1":    {"01-01 09:00", "01-31 09:00", "02-05 09:00"}, // either field is enough
	} {
		t.Run(text, func(t *testing.T) {
			crontab, err := ParseCrontab(text, berlin)
			require.NoError(t, err)
			at := time.Date(2024, 1, 1, 0, 0, 0, 0, berlin)
			for _, next := range want {
				at = crontab.Next(at)
				require.Equal(t, next, at.In(berlin).Format("01-02 15:04"))
			}
		})
	}
}

// A stored expression may have a field without values.
func TestCrontab_EmptyFieldNeverMatches(t *testing.T) {
	for _, text := range []string{", * * * *", "* , * * *", "* * * * ,"} {
		crontab, err := ParseCrontab(text, time.UTC)
		require.NoError(t, err)
		require.Error(t, crontab.Validate())
		require.Zero(t, crontab.Next(time.Unix(1e9, 0)))
	}
}

func TestCrontab_RefusesImpossibleDays(t *testing.T) {
	for _, text := range []string{"0 0 L-31 * *", "0 0 32W * *", "0 0 W * *", "0 0 WL * *", "0 0 1W-5 * *", "0 0 * * 5#6", "0 0 * * 8L", "0 0 * * L",
		"0 0 * * 1-5L", "0 0 30 2 *", "0 0 30W 2 *", "0 0 L-30 2 *"} {
		t.Run(text, func(t *testing.T) {
			_, err := ParseCrontab(text, time.UTC)
			require.Error(t, err)
			require.NotContains(t, err.Error(), "option", "users cannot set the library's options")
			require.NotContains(t, err.Error(), "strconv")
		})
	}
}
