package launcher

import (
	"fmt"
	"maps"
	"slices"

	"github.com/meros-project/meros/framework/internal/fair"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/offer"
)

// maxPeriodicProblems leaves room for the framework's other problems.
const maxPeriodicProblems = offer.MaxProblems / 2

// reportPeriodics lets the roles take turns, so that one tenant's failures cannot hide another's.
func (ld *leadership) reportPeriodics(e queue.TroubledPeriodics) {
	flag := launcherFlag(ld.l.name())
	byRole := map[string][]offer.Problem{}
	for _, p := range e.List {
		byRole[p.Task.Role] = append(byRole[p.Task.Role], periodicProblems(&p, flag)...)
	}
	var groups [][]offer.Problem
	for _, role := range slices.Sorted(maps.Keys(byRole)) {
		groups = append(groups, byRole[role])
	}
	ld.l.note("report problems", ld.session.SetProblems("periodic jobs", fair.Pick(groups, maxPeriodicProblems)))
}

// periodicProblems uses the codes of Chronos' jobs. Flag names the launcher in commands.
func periodicProblems(p *job.Periodic, flag string) (list []offer.Problem) {
	s := &p.Status
	if s.Blocker != "" {
		effect := "starts no runs, because"
		if p.Overlap == "" {
			effect = "has no Overlap, and keeps adding runs although"
		}
		list = append(list, offer.Problem{Code: "job-overrun", Severity: offer.SeverityWarning, Kind: "job", Subject: p.Name,
			Message: fmt.Sprintf("%s %s has not ended", effect, s.Blocker),
			Advice:  "If the run hangs, give the schedule's task a timeout, and run: meros batch cancel " + shellword.Quote(s.Blocker) + flag})
	}
	if s.Failed == "" && s.Error != "" {
		return append(list, offer.Problem{Code: "schedule-refused", Severity: offer.SeverityWarning, Kind: "job", Subject: p.Name,
			Message: "cannot submit its runs as its owner: " + s.Error,
			Advice:  "Restore the owner's rights or set the schedule again. To stop it, run: meros batch schedules pause " + shellword.Quote(p.Name) + flag})
	}
	if s.Failures == 0 {
		return list
	}
	text := "has failed"
	if s.Failures > 1 {
		text = fmt.Sprintf("has failed %d times in a row", s.Failures)
	}
	return append(list, offer.Problem{Code: "job-failed", Severity: offer.SeverityWarning, Kind: "job", Subject: p.Name,
		Message: text + "; last error: " + s.Error,
		Advice:  "Repair it, or pause or delete its schedule. To see the last run: meros batch show " + shellword.Quote(s.Failed) + flag})
}

// launcherFlag returns what a command needs to address the launcher of this name.
func launcherFlag(name string) string {
	if name == "" || name == frameworknames.Batch {
		return ""
	}
	return " --launcher " + shellword.Quote(name)
}

// name returns the name of the launcher's framework, or "" before Run.
func (l *Launcher) name() string {
	if cfg := l.running.Load(); cfg != nil {
		return cfg.Name
	}
	return ""
}
