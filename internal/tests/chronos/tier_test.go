package chronos

import (
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros/internal/testutil/cronjudge"
)

var (
	seedCount = flag.Int("seeds", len(kinds), "how many seeds; by default one for each kind")
	kind      = flag.String("kind", "", "of all worlds: "+strings.Join(kinds, ", ")+"; each has its own by default")
	firstSeed = flag.Uint64("seed", 1, "the first seed")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // worlds are short-lived garbage
	goleak.VerifyTestMain(m)
}

const (
	length   = 15 * time.Minute
	healed   = 10 * time.Minute // nothing is broken any more
	lastJobs = 8 * time.Minute  // none is added any more
)

// Kinds of worlds: where the cron's state is, and whether somebody stands by for it. Each seed has one.
const (
	inFile = "file"
	inLog  = "log"
	aPair  = "pair"
)

var kinds = []string{inFile, inLog, aPair}

func kindOf(seed uint64) string {
	if *kind != "" {
		return *kind
	}
	return kinds[seed%3]
}

// seeds are the first and how many.
func seeds() (first uint64, n int) {
	if only, _ := strconv.ParseUint(flag.Lookup("meros.seed").Value.String(), 10, 64); only != 0 {
		return only, 1
	}
	return max(*firstSeed, 1), *seedCount
}

func TestChronosUnderFaults(t *testing.T) {
	require.Contains(t, append(kinds, ""), *kind)
	first, n := seeds()
	var sum cronjudge.Report
	failed := 0
	for seed := first; seed < first+uint64(n); seed++ {
		w := newWorld(t, seed)
		h := w.play()
		r := cronjudge.Judge(h, limits(seed))
		sum.Targets, sum.Served, sum.Missed, sum.Doubles = sum.Targets+r.Targets, sum.Served+r.Served, sum.Missed+r.Missed, sum.Doubles+r.Doubles
		sum.Late = append(sum.Late, r.Late...)
		if len(r.Verdicts) == 0 {
			continue
		}
		failed++
		var lines []string
		for _, v := range r.Verdicts {
			lines = append(lines, v.String())
		}
		if n == 1 {
			lines = append(lines, "the history:", h.String())
		}
		t.Errorf("seed %d:\n%s\nrun it again: go test ./internal/tests/chronos -kind=%s -meros.seed=%d", seed, strings.Join(lines, "\n"), kindOf(seed), seed)
	}
	slices.Sort(sum.Late)
	fmt.Printf("crontier first=%d seeds=%d targets=%d served=%d missed=%d doubles=%d late_p99=%v late_max=%v failed=%d\n", first, n, sum.Targets, sum.Served,
		sum.Missed, sum.Doubles, sum.Percentile(0.99), sum.Percentile(1), failed)
}

// limits are what is promised, with the time that the simulated network takes to notice that a connection is dead.
// A framework that sits on offers may delay a run by 2 s.
func limits(seed uint64) cronjudge.Limits {
	l := cronjudge.Limits{Notice: 50 * time.Second}
	if hasHoarder(seed) {
		l.LateP99, l.LateMax = 2250*time.Millisecond, 3*time.Second
	}
	return l
}
