package clustertest_test

import (
	"testing"
	"time"

	"github.com/meros-project/meros/framework/clustertest"
)

// cleanups lets a benchmark run the clean-up of a cluster when it chooses.
type cleanups struct {
	testing.TB
	all []func()
}

func (c *cleanups) Cleanup(f func()) { c.all = append(c.all, f) }

// BenchmarkStop measures the end of a test with three masters.
// It takes about 0.08 s, with -benchtime 8x.
func BenchmarkStop(b *testing.B) {
	var total, longest time.Duration
	for b.Loop() {
		test := &cleanups{TB: b}
		clustertest.Start(test, clustertest.Config{Masters: 3})
		began := time.Now()
		for i := len(test.all) - 1; i >= 0; i-- {
			test.all[i]()
		}
		took := time.Since(began)
		total += took
		longest = max(longest, took)
	}
	b.ReportMetric(total.Seconds()/float64(b.N), "s/stop")
	b.ReportMetric(longest.Seconds(), "s/longest-stop")
}
