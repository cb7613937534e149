package launcher

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/offer"
)

// maxPauseProblems leaves room for the framework's other problems.
const maxPauseProblems = offer.MaxProblems / 8

func (ld *leadership) reportPauses(e queue.Pauses) {
	ld.l.note("report problems", ld.session.SetProblems("pauses", pauseProblems(e, launcherFlag(ld.l.name()))))
}

// pauseProblems puts the pauses that hold back jobs first. Flag names the launcher in commands.
func pauseProblems(e queue.Pauses, flag string) []offer.Problem {
	var holding, others []offer.Problem
	for _, n := range e.Names {
		p := offer.Problem{Code: "jobs-paused", Severity: offer.SeverityInfo, Kind: "job", Subject: n.Name,
			Message: "is paused, so no job of this name starts",
			Advice:  "To let them start, run: meros batch resume " + shellword.Quote(n.Name) + flag}
		if n.Waiting == 0 {
			others = append(others, p)
			continue
		}
		p.Severity = offer.SeverityWarning
		p.Message += fmt.Sprintf("; waiting: %d", n.Waiting)
		holding = append(holding, p)
	}
	for _, name := range e.Periodics {
		others = append(others, offer.Problem{Code: "schedule-paused", Severity: offer.SeverityInfo, Kind: "job", Subject: name,
			Message: "has a paused schedule, which makes no jobs",
			Advice:  "To go on from its next due time, run: meros batch schedules resume " + shellword.Quote(name) + flag})
	}
	list := slices.Concat(holding, others)
	return list[:min(len(list), maxPauseProblems)]
}
