package cronjudge_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/cronjudge"
	"github.com/meros-project/meros/internal/testutil/scenario"
)

// TestPlantedHistories judges those of testdata. "judge" adds its lines to what "before" has said; notice is in seconds, as in Limits.
func TestPlantedHistories(t *testing.T) {
	scenario.Each(t, func(t *testing.T, path string) {
		before := ""
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "before" {
				before = d.Input + "\n"
				return ""
			}
			h, err := cronjudge.Parse(before + d.Input)
			if err != nil {
				return err.Error() + "\n"
			}
			var limits cronjudge.Limits
			if d.HasArg("notice") {
				var notice int
				d.ScanArgs(t, "notice", &notice)
				limits.Notice = time.Duration(notice) * time.Second
			}
			again, err := cronjudge.Parse(h.String())
			require.NoError(t, err)
			require.Equal(t, h.String(), again.String())
			require.Equal(t, cronjudge.Judge(h, limits), cronjudge.Judge(again, limits), "the text has everything that matters")
			r := cronjudge.Judge(h, limits)
			var out strings.Builder
			for _, v := range r.Verdicts {
				fmt.Fprintln(&out, v)
			}
			fmt.Fprintf(&out, "%d targets, %d served, %d missed, %d doubles\n", r.Targets, r.Served, r.Missed, r.Doubles)
			return out.String()
		})
	})
}

// TestOneInAHundredMayBeALittleLate plants the lateness that one short history cannot show.
func TestOneInAHundredMayBeALittleLate(t *testing.T) {
	late := func(n int, bare time.Duration) []cronjudge.Verdict {
		h := &cronjudge.History{Masters: []string{"m1"}, Slaves: []string{"s1"}, Instances: []string{"f1"}, Until: time.Hour}
		s := cronjudge.Schedule{From: 10 * time.Second, Every: 10 * time.Second, Count: 200, Epsilon: time.Second}
		h.Ops = append(h.Ops, cronjudge.Op{Kind: cronjudge.Put, Job: "a", Value: "v1", Return: time.Millisecond, Schedule: s})
		for i := range s.Count {
			r := cronjudge.Run{Job: "a", Target: s.From + time.Duration(i)*s.Every, Slave: "s1", Token: uint64(i + 1)}
			r.Began = r.Target + 20*time.Millisecond
			if i < n {
				r.Began = r.Target + 300*time.Millisecond
			}
			r.Ended = r.Began + time.Second
			h.Runs = append(h.Runs, r)
			h.Paces = append(h.Paces, cronjudge.Pace{Due: r.Target + 5*time.Second, Began: r.Target + 5*time.Second + bare})
		}
		return cronjudge.Judge(h, cronjudge.Limits{}).Verdicts
	}
	require.Empty(t, late(2, 0))
	tooLate := func(allowed string) []cronjudge.Verdict {
		return []cronjudge.Verdict{{Rule: cronjudge.RuleLate, Evidence: "nothing was broken, and of 200 runs one in a hundred began 0.3s or more after its target: at most " + allowed + "s are allowed"}}
	}
	require.Equal(t, tooLate("0.25"), late(3, 0))
	require.Equal(t, tooLate("0.29"), late(3, 40*time.Millisecond))
	require.Empty(t, late(3, 50*time.Millisecond), "what the machine keeps everybody waiting for is not the cron's")
}
