//go:build integration

package sched

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const cleanSWF = `; MaxNodes: 256
1 100 -1 50 16 -1 -1 -1 -1 -1 1 -1 -1 -1 0 -1 -1 -1
2  20 -1 2.5 -1 -1 -1 4 -1 -1 1 -1 -1 -1 0 -1 -1 -1

3 120 -1 -1 8 -1 -1 -1 -1 -1 5 -1 -1 -1 0 -1 -1 -1
`

func TestParseSWF(t *testing.T) {
	want := []Job{{Submit: 20 * time.Second, Run: 2500 * time.Millisecond, CPUs: 4}, {Submit: 100 * time.Second, Run: 50 * time.Second, CPUs: 16}}
	for name, text := range map[string]string{
		"clean":        cleanSWF,
		"BOM and CRLF": "\ufeff" + strings.ReplaceAll(cleanSWF, "\n", "\r\n"),
		"tabs":         strings.ReplaceAll(cleanSWF, " ", "\t"),
		"number forms": strings.NewReplacer(" 100 ", " 1e2 ", " 16 ", " 16.0 ").Replace(cleanSWF),
	} {
		jobs, err := ParseSWF(strings.NewReader(text))
		require.NoError(t, err, name)
		require.Equal(t, want, jobs, name)
	}
}

func TestParseSWF_Errors(t *testing.T) {
	for text, want := range map[string]string{
		"1 2 3":                      "line 2: 3 fields (allowed: at least 5)",
		"1 soon -1 5 1":              `line 2: field 2 (submit time) is "soon" (allowed: a number from -1 to 1000000000)`,
		"1 0 -1 NaN 1":               `field 4 (run time) is "NaN"`,
		"1 0 -1 5 1e30":              `field 5 (processors) is "1e30"`,
		strings.Repeat("1", maxLine): "line 2: bufio.Scanner: token too long (allowed: lines of at most 65536 bytes)",
	} {
		_, err := ParseSWF(strings.NewReader("; header\n" + text))
		require.ErrorContains(t, err, want)
	}
}

// Whatever parses can be scheduled: no job starts early, and the pool is never overcommitted.
func FuzzParseSWF(f *testing.F) {
	f.Add(cleanSWF)
	f.Add("1 0 0 0 256\n2 0 0 1e9 0.5")
	f.Fuzz(func(t *testing.T, text string) {
		jobs, err := ParseSWF(strings.NewReader(text))
		if err != nil {
			return
		}
		if window, err := Window(jobs, 0, min(len(jobs), 50)); err == nil {
			requireValid(t, window, EASY(window, ClusterCPUs, Margin))
		}
	})
}

func requireValid(t *testing.T, jobs []Job, starts []time.Duration) {
	t.Helper()
	for i, at := range starts {
		require.GreaterOrEqual(t, at, jobs[i].Submit, "job %d", i)
		used := 0
		for k, j := range jobs {
			if starts[k] <= at && at < starts[k]+j.Run {
				used += j.CPUs
			}
		}
		require.LessOrEqual(t, used, ClusterCPUs, "at %v", at)
	}
}

func TestWindow(t *testing.T) {
	jobs := []Job{{Submit: 0, Run: 0, CPUs: 257}, {Submit: 100 * time.Second, Run: 50 * time.Second, CPUs: 1}, {Submit: 130 * time.Second, Run: time.Second, CPUs: 2}}
	window, err := Window(jobs, 1, 2)
	require.NoError(t, err)
	require.Equal(t, []Job{{Submit: 0, Run: 5 * time.Second, CPUs: 1}, {Submit: 3 * time.Second, Run: 100 * time.Millisecond, CPUs: 2}}, window)
	_, err = Window(jobs, 2, 2)
	require.EqualError(t, err, "2 jobs after the first 2 are wanted, but the trace has 3")
	_, err = Window(jobs, 0, 1)
	require.EqualError(t, err, "job 1 has 257 processors (allowed: at most 256)")
}

func TestEASY(t *testing.T) {
	jobs := []Job{
		{Submit: 0, Run: 100, CPUs: 6}, // starts at once
		{Submit: 1, Run: 100, CPUs: 8}, // gets the reservation at 105, with a surplus of 2
		{Submit: 2, Run: 500, CPUs: 3}, // fits now, but would delay the reservation
		{Submit: 3, Run: 500, CPUs: 2}, // fits in the surplus
		{Submit: 4, Run: 500, CPUs: 1}, // the surplus is used up
		{Submit: 5, Run: 95, CPUs: 1},  // its limit ends just in time
		{Submit: 6, Run: 95, CPUs: 1},  // its limit does not
	}
	require.Equal(t, []time.Duration{0, 100, 200, 3, 200, 5, 200}, EASY(jobs, 10, 5))

	generated := GenerateJobs(1, 300)
	requireValid(t, generated, EASY(generated, ClusterCPUs, Margin))
}

func TestMeasure(t *testing.T) {
	const s = time.Second
	jobs := []Job{{Submit: 0, Run: 100 * s, CPUs: 128}, {Submit: 0, Run: s, CPUs: 256}, {Submit: 50 * s, Run: 50 * s, CPUs: 1}}
	got := Measure(jobs, ClusterCPUs, []time.Duration{0, 99 * s, Never}, 150*s)
	require.Equal(t, 1, got.NeverStarted)
	require.Equal(t, 200*s, got.Makespan)
	require.InDelta(t, 51.0/200, got.Utilization, 1e-9)
	require.InDelta(t, (1.0+10+3)/3, got.Slowdown, 1e-9)
	require.Equal(t, 99*s/2, got.LargeWait)
	require.Equal(t, 100*s, got.LongestWait)
}

func TestParseSWF_LimitsAndUsers(t *testing.T) {
	jobs, err := ParseSWF(strings.NewReader("1 0 -1 50 16 -1 -1 16 600 -1 1 7 -1\n2 0 -1 90 16 -1 -1 16 600 -1 1 3 -1\n3 0 -1 1 1 -1 -1 1 60 -1 1 9 -1"))
	require.NoError(t, err)
	require.Equal(t, Job{Run: 50 * time.Second, CPUs: 16, Limit: 10 * time.Minute, User: 7}, jobs[0])
	require.Equal(t, []int{1, 0, 0}, deal(jobs, 2), "users go to tenants by their rank in total work")
}
