//go:build linux

package hardcluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/testutil/counterdb"
	"github.com/meros-project/meros/offer"
)

// standstillLimit is how long work may stand still while no problem is listed.
const standstillLimit = time.Minute

func (s session) problemsAndNotices(ctx context.Context) ([]offer.Problem, error) {
	var status struct {
		Details []offer.Problem `json:"problem_details"`
	}
	err := s.decode(ctx, &status, "status")
	return status.Details, err
}

// problems returns what fails meros status --check.
func (s session) problems(ctx context.Context) ([]offer.Problem, error) {
	all, err := s.problemsAndNotices(ctx)
	return slices.DeleteFunc(all, func(p offer.Problem) bool { return p.Severity == offer.SeverityInfo }), err
}

// standing describes the work that has not moved: a piece that has not ended, a kind whose last
// submission failed, or the database at its count. A description changes or goes when its work moves.
func (c *Cluster) standing(ctx context.Context, s session, entries []entry) (work []string) {
	for _, k := range c.kinds {
		if c.load.isFailing(k) {
			work = append(work, k.name+": submissions fail")
		}
		states, err := k.list(ctx, s)
		if err != nil {
			work = append(work, k.name+": cannot be listed")
		}
		for _, e := range entries {
			if e.kind == k.name && e.id != queueID && states[e.id] == unfinished {
				work = append(work, fmt.Sprint(e, ": does not end"))
			}
		}
	}
	if counts, err := counterdb.ReadJournal(c.journal()); err == nil {
		work = append(work, fmt.Sprintf("database: stays at %d counts", len(counts)))
	}
	return work
}

// silentStandstills returns the work that stands for standstillLimit while nothing is listed. It
// watches for that long, because work needs time to catch up after a problem has gone.
func silentStandstills(ctx context.Context, standing func() []string, listed func() bool) []string {
	if listed() {
		return nil
	}
	still := standing()
	for began := time.Now(); len(still) > 0 && time.Since(began) < standstillLimit; {
		if !retry.Sleep(ctx, time.Second) || listed() {
			return nil
		}
		now := standing()
		still = slices.DeleteFunc(still, func(work string) bool { return !slices.Contains(now, work) })
	}
	return still
}

func (c *Cluster) checkProgress(ctx context.Context, v *verdict, s session, entries []entry) {
	listed := func() bool {
		problems, err := s.problems(ctx)
		return err != nil || len(problems) > 0 // a failing status is no silence either
	}
	for _, work := range silentStandstills(ctx, func() []string { return c.standing(ctx, s, entries) }, listed) {
		v.silent++
		fmt.Fprintf(v.out, "SILENT   %s, and no problem was listed for a minute\n", work)
	}
}
