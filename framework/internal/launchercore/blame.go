package launchercore

import (
	"math"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// blameOdds is how improbable a slave's failures must be, at the failure rate of the other slaves,
	// before it is blamed. It is small because the test is repeated at every failure.
	blameOdds = 1e-6
	// assumedFailureRate is the least rate that a slave is allowed if it has worked recently: the
	// others may not show a shared outage yet. It takes five failures in a row to beat it.
	assumedFailureRate = 0.05
)

// outcomeCounts counts the ends of attempts.
type outcomeCounts struct{ successes, failures int64 }

// clusterOutcomes is what a slave is compared with. A failure counts only once its slave has had a
// success since, so that several broken slaves do not excuse each other.
type clusterOutcomes struct {
	total       outcomeCounts
	lastSuccess map[offer.SlaveID]time.Time
}

// evidence covers the time since the first failure of a slaveRecord.
type evidence struct {
	own     outcomeCounts
	counted int64         // how many of own.failures are in clusterOutcomes.total
	before  outcomeCounts // that total at the first failure
	worked  bool          // the slave had a success shortly before
}

func (o *clusterOutcomes) begin(slave offer.SlaveID, now time.Time) evidence {
	last, known := o.lastSuccess[slave]
	return evidence{before: o.total, worked: known && now.Sub(last) <= forgetFailures}
}

// countSuccess takes the slave's record, or nil.
func (o *clusterOutcomes) countSuccess(slave offer.SlaveID, r *slaveRecord, now time.Time) {
	if o.lastSuccess == nil || len(o.lastSuccess) >= maxRecords {
		o.lastSuccess = map[offer.SlaveID]time.Time{}
	}
	o.lastSuccess[slave] = now
	o.total.successes++
	if r == nil {
		return
	}
	e := &r.evidence
	e.own.successes++
	if r.backoff == 0 { // the failures of a slave that was avoided were its own
		o.total.failures += e.own.failures - e.counted
		e.counted = e.own.failures
	}
}

// clearlyWorse reports whether a slave fails more often than the others did in the same time, by more
// than chance explains. It uses the Chernoff bound on the tail of the binomial distribution.
func (o *clusterOutcomes) clearlyWorse(e *evidence) bool {
	failures := float64(o.total.failures - e.before.failures - e.counted)
	successes := float64(o.total.successes - e.before.successes - e.own.successes)
	expected := failures / max(failures+successes, 1)
	if e.worked || e.own.successes > 0 {
		expected = max(expected, assumedFailureRate)
	}
	if expected == 0 {
		return true
	}
	attempts := float64(e.own.failures + e.own.successes)
	rate := float64(e.own.failures) / attempts
	if rate <= expected {
		return false
	}
	divergence := rate * math.Log(rate/expected)
	if rate < 1 {
		divergence += (1 - rate) * math.Log((1-rate)/(1-expected))
	}
	return math.Exp(-attempts*divergence) <= blameOdds
}
