package framework

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// Launches keep failing if they were dropped on failingRounds occasions, roundGap or more apart.
	// One failover drops many launches, but on one or two occasions.
	failingRounds = 4
	roundGap      = 3 * time.Second
	// dropMemory is how long after the last dropped launch the matter is closed.
	dropMemory = time.Minute

	launchesFailingCode = "launches-failing"
)

// A launchWatch reports launches that keep failing to arrive, whatever the cause. Schedulers repeat
// them without counting a failure, so nothing else would show the stall. Only handlers use it.
type launchWatch struct {
	since, lastRound time.Time
	rounds           int
	deficit          int    // dropped launches, less the statuses of tasks that have arrived since
	stopTimer        func() // nil unless the problem is listed
}

func neverArrived(st *offer.Status) bool {
	if st.State != offer.Lost {
		return st.State == offer.Dropped
	}
	switch st.Reason { // a framework that is not partition-aware gets no TASK_DROPPED
	case offer.ReasonInvalidOffers, offer.ReasonMasterDisconnected, offer.ReasonReconciliation:
		return true
	}
	return false
}

func (w *launchWatch) observe(s *Session, st *offer.Status) {
	switch {
	case neverArrived(st):
		w.countDrop(s, st)
	case w.deficit > 0 && !st.UUID.IsZero():
		w.deficit--
		if w.deficit == 0 {
			w.reset(s)
		}
	}
}

func (w *launchWatch) countDrop(s *Session, st *offer.Status) {
	now := s.Now()
	if now.Sub(w.lastRound) >= dropMemory {
		w.reset(s)
		w.since = now
	}
	w.deficit++
	if now.Sub(w.lastRound) < roundGap {
		return
	}
	w.lastRound = now
	w.rounds++
	if w.rounds >= failingRounds {
		w.report(s, cmp.Or(st.Message, st.Reason.String()))
	}
}

func (w *launchWatch) report(s *Session, cause string) {
	problem := offer.Problem{Code: launchesFailingCode, Severity: offer.SeverityWarning, Kind: "framework", Subject: string(s.ID()), Since: w.since,
		Message: fmt.Sprintf("keeps launching tasks that do not arrive; the latest: %s", cause),
		Advice:  "Read the logs of its scheduler and of the leading master, and check the network to the slaves."}
	_ = s.SetProblems(launchesFailingCode, []offer.Problem{problem}) // fails only when the session has ended
	if w.stopTimer != nil {
		w.stopTimer()
	}
	w.stopTimer = s.After(dropMemory, func(context.Context, *Session) error {
		w.reset(s)
		return nil
	})
}

func (w *launchWatch) reset(s *Session) {
	if w.stopTimer != nil {
		w.stopTimer()
		_ = s.SetProblems(launchesFailingCode, nil) // as in report
	}
	*w = launchWatch{}
}
