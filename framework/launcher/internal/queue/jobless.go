package queue

import (
	"maps"
	"slices"

	"github.com/meros-project/meros/offer"
)

// maxJobless is how many tasks a Jobless names, so that other problems keep their place in the list.
const maxJobless = 20

// Jobless reports the tasks that still run although a restore has lost their jobs. It replaces the
// previous report.
type Jobless struct {
	First []offer.TaskID // in order
	Total int
}

func (Jobless) effect() {}

// joblessTasks has the tasks for Jobless. They hold resources, but no list of jobs has them. It is nil
// until there is one.
type joblessTasks map[offer.TaskID]bool

func (t *joblessTasks) update(st *offer.Status) {
	if !mayRun(st.State) {
		delete(*t, st.TaskID)
		return
	}
	if *t == nil {
		*t = joblessTasks{}
	}
	(*t)[st.TaskID] = true
}

func (q *Queue) reportJobless() {
	if q.hold.jobless != nil {
		ids := slices.Sorted(maps.Keys(q.hold.jobless))
		q.report(Jobless{First: ids[:min(len(ids), maxJobless)], Total: len(ids)})
	}
}
