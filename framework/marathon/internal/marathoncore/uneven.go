package marathoncore

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// An uneven app is only reported. Moving an instance could break an app that runs well, for example if
// its image is gone.

const (
	// unevenAfter is how long an app could be spread better before it is reported.
	unevenAfter = 10 * time.Minute
	// spreadInterval is how often the spread of an app is reviewed.
	spreadInterval = time.Minute
)

type unevenness struct {
	timer   *timer    // the next review
	since   time.Time // zero if the last review found nothing
	message string
	due     bool // it has lasted for unevenAfter
}

// watchSpread has an app with one GROUP_BY reviewed between its deployments.
func (c *Core) watchSpread(a *app) {
	rules, u := a.zones.rules, &a.zones.uneven
	applies := rules != nil && len(rules.groupBy) == 1 && a.target() > 1
	if !applies || a.mode != steady {
		c.stopTimer(u.timer)
		*u = unevenness{}
	} else if u.timer == nil {
		u.timer = c.setTimer(c.now.Add(spreadInterval), func() { c.reviewSpread(a) })
	}
}

func (c *Core) reviewSpread(a *app) {
	u := &a.zones.uneven
	u.timer = nil
	c.markDirty(a) // which sets the next timer, and reports the problem

	u.message = c.describeUnevenness(a)
	if u.message == "" {
		*u = unevenness{}
		return
	}
	if u.since.IsZero() {
		u.since = c.now
	}
	u.due = c.now.Sub(u.since) >= unevenAfter
}

// describeUnevenness returns "" unless a complete app has two more instances in one group than in
// another that could take one.
func (c *Core) describeUnevenness(a *app) string {
	rules := a.zones.rules
	serving := a.instancesWhere(func(i *instance) bool { return i.class&(available|evacuating) == available })
	complete := len(serving) > 0 && len(serving) == a.target()
	if rules == nil || !complete {
		return ""
	}

	by := rules.groupBy[0]
	counts := by.countInstances(serving)
	fullest := slices.MaxFunc(slices.Sorted(maps.Keys(counts)), func(x, y string) int { return counts[x] - counts[y] })
	mayAddGroup := by.number == 0 || len(counts) < by.number
	takesOne := rules.takesOneMore(serving)

	groups := c.slaves.groups(rules, by)
	for _, value := range sortedKeys(groups) {
		n := counts[value]
		lags := n+2 <= counts[fullest] && (n > 0 || mayAddGroup)
		if lags && slices.ContainsFunc(groups[value], takesOne) {
			return fmt.Sprintf("has %d instances in %s %.60q, but %d in %.60q", counts[fullest], by.field, fullest, n, value)
		}
	}
	return ""
}

// takesOneMore returns a test of whether a slave's size, UNIQUE, MAX_PER and CLUSTER allow an instance
// beside the placed ones.
func (z *zoneRules) takesOneMore(placed []*instance) func(*offer.Slave) bool {
	counts := map[string]map[string]int{} // by field
	neighbours := func(r fieldRule, s *offer.Slave) int {
		if counts[r.field] == nil {
			counts[r.field] = r.countInstances(placed)
		}
		return counts[r.field][r.valueOn(s)]
	}

	return func(s *offer.Slave) bool {
		atLimit := slices.ContainsFunc(z.limits, func(r fieldRule) bool { return neighbours(r, s) >= r.number })
		apart := slices.ContainsFunc(z.clusters, func(r fieldRule) bool { return neighbours(r, s) == 0 })
		return z.fits(s) && !atLimit && !apart
	}
}

func unevenProblemsOf(a *app) []offer.Problem {
	u := &a.zones.uneven
	if !u.due || a.deployment != nil {
		return nil
	}

	remedy := "spread it again with meros apps restart " + a.id
	if a.want.def.Pod != nil { // the API has no restart of pods
		remedy = "change a label of the pod and deploy it with meros apply FILE"
	}
	return []offer.Problem{{Code: "service-uneven", Severity: offer.SeverityWarning,
		Advice: "Once each group has room, " + remedy + ". If it cannot run in a group, exclude that group with a constraint.",
		Kind:   "service", Subject: a.id, Since: u.since, Message: u.message}}
}
