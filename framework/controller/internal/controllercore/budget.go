package controllercore

import (
	"slices"

	"github.com/meros-project/meros/offer"
)

// minRunning returns the minimum of a named set of replicas, or with "" that of the object's other tasks.
func (r *Record) minRunning(set string) int {
	if set == "" && r.Protect != nil {
		return *r.Protect
	}
	if i := indexOfSet(r.Sets, set); i >= 0 {
		return r.Sets[i].MinRunning
	}
	return 0
}

func indexOfSet(sets []offer.Budget, name string) int {
	return slices.IndexFunc(sets, func(b offer.Budget) bool { return b.Name == name })
}

// minimums returns the object's own minimum, which has no name, and those of its sets.
func (r *Record) minimums() []offer.Budget {
	return append([]offer.Budget{{MinRunning: r.minRunning("")}}, r.Sets...)
}

// budget returns the disruption budget of a set as the master knows it.
func (o *object) budget(set string) offer.Budget {
	b := offer.Budget{Name: o.name, MinRunning: o.minRunning(set)}
	if set != "" {
		b.Name += "~" + set
	}
	return b
}

// withBudgets returns the object's record with the minimums of a pass. A set that the pass has not
// declared keeps its minimum while it has tasks.
func (o *object) withBudgets(r *Result) Record {
	next := o.Record
	if r.Protect != nil && *r.Protect != o.minRunning("") {
		next.Protect = r.Protect
	}
	if slices.Equal(r.Sets, o.Sets) {
		return next
	}

	hasTasks := map[string]bool{}
	for _, t := range o.tasks.Values() {
		hasTasks[t.Set] = true
	}
	next.Sets = slices.Clone(r.Sets)
	for _, b := range o.Sets {
		if hasTasks[b.Name] && indexOfSet(r.Sets, b.Name) < 0 {
			next.Sets = append(next.Sets, b)
		}
	}
	return next
}

// sendBudgets sends the master those budgets of an object that differ from an earlier record's.
func (c *Core) sendBudgets(o *object, before *Record) {
	if o.Protect != before.Protect {
		c.effect(SetBudget(o.budget("")))
	}
	if slices.Equal(o.Sets, before.Sets) {
		return
	}

	for _, b := range o.Sets {
		if !slices.Contains(before.Sets, b) {
			c.effect(SetBudget(o.budget(b.Name)))
		}
	}
	for _, b := range before.Sets {
		if dropped := indexOfSet(o.Sets, b.Name) < 0; dropped {
			c.effect(SetBudget(o.budget(b.Name)))
		}
	}
}

// brokenBudgets returns the sets in which a pass stops a ready task, and keeps fewer than their minimum.
// In other sets the master checks each kill, because a drain may have taken a task that the pass saw as ready.
func (o *object) brokenBudgets(r *Result) (sets []string) {
	if len(r.Stops) == 0 {
		return nil
	}

	stops := slices.Sorted(slices.Values(r.Stops))
	keptReady, stopsReady := map[string]int{}, map[string]bool{}
	for _, t := range o.tasks.Values() {
		if !t.ready() || !t.template.endless() { // the master may know better, and count on it
			continue
		}
		if _, stopped := slices.BinarySearch(stops, t.key); stopped {
			stopsReady[t.Set] = true
		} else {
			keptReady[t.Set] += len(t.Members)
		}
	}

	next := o.withBudgets(r)
	for _, b := range next.minimums() {
		if stopsReady[b.Name] && keptReady[b.Name] < b.MinRunning {
			sets = append(sets, b.Name)
		}
	}
	return sets
}
