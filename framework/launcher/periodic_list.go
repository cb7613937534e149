package launcher

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/meros-project/meros/framework/internal/calendar"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/offer"
)

// maxNamedLeftovers bounds the schedules that one problem names.
const maxNamedLeftovers = 5

// validateSchedules checks Config.Schedules. Before Run, a launcher without roles may yet get any.
func validateSchedules(list []job.Periodic, placement core.Config, beforeRun bool) error {
	if len(list) > queue.MaxPeriodics {
		return invalid("Config.Schedules has %d entries (allowed: at most %d)", len(list), queue.MaxPeriodics)
	}

	anyRole := beforeRun && len(placement.Roles) == 0
	crontab, named := crontabIn(new(calendar.Zones)), map[string]bool{}
	for i, p := range list {
		p = queue.WithDefaultName(p)
		if named[p.Name] {
			return invalid("Config.Schedules[%d]: the name %q is that of an earlier entry (allowed: a Name of its own for each)", i, p.Name)
		}
		named[p.Name] = true

		if anyRole {
			placement.Roles = []string{cmp.Or(p.Task.Role, "*")}
		}
		if err := queue.ValidateListed(&p, &placement, crontab); err != nil {
			return invalid("Config.Schedules[%d]: %s", i, strings.TrimPrefix(err.Error(), "launcher: "))
		}
	}
	return nil
}

// crontabIn returns a queue.Config.Crontab.
func crontabIn(zones *calendar.Zones) func(text, zone string) (queue.Calendar, error) {
	return func(text, zone string) (queue.Calendar, error) {
		location, err := zones.Load(cmp.Or(zone, "UTC"))
		if err != nil {
			return nil, fmt.Errorf("zone %.40q: must be the name of a time zone, such as Europe/Berlin", zone)
		}
		c, err := calendar.ParseCrontab(text, location)
		if err != nil {
			return nil, fmt.Errorf("cron %.80q: %v (allowed: five fields such as \"*/5 * * * *\", or a name such as @daily)", text, err)
		}
		return c, nil
	}
}

func (ld *leadership) reportLeftovers(e queue.Leftovers) {
	const code = "schedules-unlisted"
	var problems []offer.Problem
	if len(e.Names) > 0 {
		names := strings.Join(e.Names[:min(len(e.Names), maxNamedLeftovers)], ", ")
		if more := len(e.Names) - maxNamedLeftovers; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		problems = []offer.Problem{{Code: code, Severity: offer.SeverityWarning, Kind: "framework", Subject: string(ld.session.ID()),
			Message: "has no launcher.Config.Schedules, but still has the schedules that another build listed: " + names,
			Advice: "Give every instance the list; an empty one removes them all. To remove one now, run: meros batch schedules delete " +
				shellword.Quote(e.Names[0]) + launcherFlag(ld.l.name())}}
	}
	ld.l.note("report problems", ld.session.SetProblems(code, problems))
}
