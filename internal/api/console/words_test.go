package console

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/jsondiff"
)

var schedulesInWords = map[string]string{
	"R/2026-03-01T09:00:00Z/P1D":          "Every day at 09:00 UTC",
	"R/2026-03-01T09:00:00.000+02:00/P2D": "Every 2 days at 09:00 UTC+02:00",
	"R/2026-03-02T09:00:00Z/P1W":          "Every Monday at 09:00 UTC",
	"R5//PT10M":                           "Every 10 minutes, 5 runs left",
	"R/2026-03-01T09:00:00Z/PT1H30M":      "Every 1 hour and 30 minutes",
	"R/2026-03-01/P1M":                    "Every month",
	"R1//PT24H":                           "One run left",
	"R0//PT1M":                            "No runs left",
	"R//PT0.5H":                           "",
	"* * * * *":                           "Every minute",
	"*/5 * * * *":                         "Every 5 minutes",
	"*/7 * * * *":                         "", // the last gap of an hour is shorter
	"15 */6 * * *":                        "Every 6 hours at minute 15",
	"@Hourly":                             "Every hour",
	"0 3 * * *":                           "Every day at 03:00 UTC",
	"30 8,17 * * MON-fri":                 "Every Monday to Friday at 08:30 and 17:30 UTC",
	"0 0 * * 0,6,7":                       "Every Saturday and Sunday at 00:00 UTC",
	"*/15 9-17 * * 1-5":                   "Every 15 minutes from 09:00 to 17:45 UTC, every Monday to Friday",
	"0 9-17 * jul,aug *":                  "Every hour from 09:00 to 17:00 UTC, every day in July and August",
	"0 0 1,15 * *":                        "On days 1 and 15 of each month at 00:00 UTC",
	"@yearly":                             "On day 1 of January at 00:00 UTC",
	"0 0 1 * 1":                           "", // either day counts
	"0 0 L * *":                           "",
	"61 * * * *":                          "",
	"":                                    "",
}

func TestScheduleWords(t *testing.T) {
	t.Parallel()
	for schedule, want := range schedulesInWords {
		assert.Equal(t, want, scheduleWords(schedule, ""), schedule)
	}
	for _, schedule := range []string{"0 9 * * *", "R/2026-03-01T09:00:00Z/P1D"} {
		assert.Equal(t, "Every day at 09:00 Europe/Berlin", scheduleWords(schedule, "Europe/Berlin"))
	}
	assert.Equal(t, "every 1 day and 12 hours", every(periodOf(36*time.Hour)))
}

func FuzzScheduleWords(f *testing.F) {
	for schedule := range schedulesInWords {
		f.Add(schedule)
	}
	f.Fuzz(func(t *testing.T, schedule string) {
		words := scheduleWords(schedule, "")
		require.Less(t, len(words), 400)
		require.Equal(t, strings.Join(strings.Fields(words), " "), words, "a part of the sentence is missing")
	})
}

func TestChangeWords(t *testing.T) {
	t.Parallel()
	const before = `{"version": "1", "instances": 2, "cmd": "a", "env": {"A": "1"}, "container": {"docker": {"image": "x"}}}`
	for edit, want := range map[[2]string]string{
		{`"version": "1"`, `"version": "2"`}:                        "Restarted",
		{`2, "cmd": "a"`, `0, "cmd": "b"`}:                          "Scaled from 2 to 0; changed command",
		{`"x"`, `"y"`}:                                              "Changed image",
		{`"A": "1"`, `"B": "1"`}:                                    "Changed environment",
		{`"cmd": "a"`, `"cpus": 1, "mem": 1, "disk": 1, "gpus": 1`}: "Changed command, cpus, disk and 2 more fields",
	} {
		after := strings.Replace(before, edit[0], edit[1], 1)
		assert.Equal(t, want, changeWords(jsondiff.Definitions([]byte(before), []byte(after))))
	}
}

func TestTallyShowsOneFailureInAMillion(t *testing.T) {
	t.Parallel()
	counts := tally{job.Succeeded: 999_999, job.Failed: 1}
	bar := counts.Segments()
	require.Equal(t, bad, bar[1].Tone)
	require.GreaterOrEqual(t, bar[1].Width, 1.0)
	require.Equal(t, 100.0, math.Round(bar[1].X+bar[1].Width))
	require.Equal(t, "999,999 succeeded, 1 failed", counts.Caption())
	require.Empty(t, tally{job.Waiting: 3}.Segments())
}

func TestDataCards(t *testing.T) {
	t.Parallel()
	deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	for data, want := range map[string]string{
		`{"a":"\u003cb\u003e \\u003c [[\"["}`: "{\n  \"a\": \"<b> \\\\u003c [[\\\"[\"\n}",
		"plain \\u003c":                       "plain \\u003c",
		"\x00\xff":                            "00 ff",
		deep:                                  deep,
		strings.Repeat("x", 2*shownData):      strings.Repeat("x", shownData) + "…",
	} {
		var p batchJobPage
		p.addData("Input", []byte(data))
		assert.Equal(t, want, p.Data[0].Text)
	}
}

func TestSearchFindsAnAppInTaskIDs(t *testing.T) {
	t.Parallel()
	assert.True(t, search{"/shop/api"}.matches("api.shop", "shop_api.1234"))
	assert.True(t, search{"/search"}.matches("search.1234"))
	assert.False(t, search{"/api"}.matches("shop_api.1234"))
	assert.False(t, search{"/"}.matches("shop_api.1234"))
}
