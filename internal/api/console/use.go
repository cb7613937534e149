package console

import (
	"fmt"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A useCard shows what some tasks use against what is allocated to them.
type useCard struct {
	Scope  string // whose tasks, if not all
	Gauges []namedGauge
	// Note says in a few words what is missing, and Reasons say why.
	Note    string
	Reasons []string

	tasks map[offer.TaskID]*top.Used
}

// measureUse returns the total of the tasks that a query selects and that the reader may see.
func (q *request) measureUse(query top.Query) useCard {
	result, err := q.s.src.Top(q.Context(), query)
	if err != nil {
		return useCard{Note: failureOf(err).Message}
	}
	q.waited += result.Waited
	card := useCard{tasks: map[offer.TaskID]*top.Used{}}
	if query.App == "" && !q.can(access.ViewFramework, access.Object{}) {
		card.Scope = "your tasks only"
	}
	for _, row := range result.Rows {
		card.tasks[row.Task] = row.Used
	}
	for _, warning := range result.Warnings() {
		card.Reasons = append(card.Reasons, sentence(warning))
	}
	total := result.Total
	switch {
	case total.Unmeasured > 0 && total.Unmeasured == total.Tasks:
		card.Note = "No task is measured."
	case total.Unmeasured > 0:
		card.Note = fmt.Sprintf("No measurement of %d of %s.", total.Unmeasured, plural(int(total.Tasks), "task"))
	case len(card.Reasons) > 0:
		card.Note = "Some tasks are not measured."
	}
	if total.Used != nil && total.Requested != (top.Amounts{}) {
		card.Gauges = useGauges(total.Used, total.Requested)
	}
	return card
}

func useGauges(used *top.Used, allocated top.Amounts) []namedGauge {
	share := func(part, whole float64, format func(float64) string) gauge {
		return gauge{Percent: percent(part, whole), Caption: format(part) + " used of " + format(whole) + " allocated"}
	}
	gauges := []namedGauge{
		{"CPU", share(used.CPUs, allocated.CPUs, decimal)},
		{"Throttled", gauge{Percent: percent(used.Throttled, 1), Caption: fmt.Sprintf("in %.0f%% of recent periods", 100*used.Throttled)}},
		{"Memory", share(float64(used.Memory), float64(allocated.Memory), byteSize)},
	}
	if used.VolumeSize > 0 {
		gauges = append(gauges, namedGauge{"Volumes", share(float64(used.Volumes), float64(used.VolumeSize), byteSize)})
	}
	return gauges
}

// Of describes one task's use. It is empty if that was not measured.
func (c useCard) Of(task string) string {
	u := c.tasks[offer.TaskID(task)]
	if u == nil {
		return ""
	}
	text := cpus(u.CPUs) + ", " + byteSize(float64(u.Memory)) + " mem"
	if u.Throttled > 0 {
		text += fmt.Sprintf(", %.0f%% throttled", 100*u.Throttled)
	}
	if u.VolumeSize > 0 {
		text += ", " + byteSize(float64(u.Volumes)) + " in volumes"
	}
	return text
}
