package metering

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
)

// maxNames bounds the roles and the services that have a sum of their own.
const maxNames = message.MaxReportedRoles

// sumBy adds up the measured containers by a name, except those without one. Beyond maxNames, the
// smallest requests share one sum. Going by use instead would change the series at every scrape.
func sumBy(containers []container, nameOf func(*container) string) []message.NamedUse {
	byName := map[string]message.Use{}
	for i := range containers {
		c := &containers[i]
		if name, u := nameOf(c), c.use(); name != "" && u.Measured {
			u.Use.Add(byName[name])
			byName[name] = u.Use
		}
	}
	others, hasOthers := byName[message.OtherUse] // a task may have that name
	delete(byName, message.OtherUse)
	var sums []message.NamedUse
	for name, u := range byName {
		sums = append(sums, message.NamedUse{Name: name, Use: u})
	}
	slices.SortFunc(sums, func(a, b message.NamedUse) int {
		return cmp.Or(cmp.Compare(b.Use.RequestedMicroCPUs, a.Use.RequestedMicroCPUs), cmp.Compare(a.Name, b.Name))
	})
	kept := min(len(sums), maxNames)
	if kept == len(sums) && !hasOthers {
		return sums
	}
	for _, sum := range sums[kept:] {
		others.Add(sum.Use)
	}
	return append(sums[:kept], message.NamedUse{Name: message.OtherUse, Use: others})
}

// throttledServices returns one instance of each service that has been throttled for throttledFor.
func throttledServices(containers []container) []message.ThrottledTask {
	var list []message.ThrottledTask
	listed := map[[2]string]bool{}
	for _, c := range containers {
		key := [2]string{string(c.ref.Framework), c.service}
		if c.service == "" || c.series.throttled < throttledFor || listed[key] {
			continue
		}
		listed[key] = true
		u := c.series.use()
		list = append(list, message.ThrottledTask{Framework: c.ref.Framework, Task: c.ref.Task, Name: c.name,
			For: c.series.throttled, Percent: uint8(100 * u.Throttled())})
	}
	slices.SortStableFunc(list, func(a, b message.ThrottledTask) int { return cmp.Compare(b.Percent, a.Percent) })
	return list[:min(len(list), message.MaxReportedThrottled)]
}
