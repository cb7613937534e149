package mastercore

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer/resource"
)

// The registry item that holds the settled plans, as a JSON list.
const plansKind, plansKey = "plans", "all"

// savePlansEvery is the least time between two writes of the plans.
const savePlansEvery = 5 * time.Second

// savedPlans keeps the registry's copy of the plans up to date.
type savedPlans struct {
	value   []byte // that the registry has
	version uint64 // the planner's version at the last comparison
	busy    bool   // a timer is set, or a write is in flight
}

func (c *Core) loadPlans(items *registry.Items) {
	it, ok := items.Get(plansKind, plansKey)
	if !ok || c.planner.alloc == nil {
		return
	}
	var list []planner.Saved
	_ = json.Unmarshal(it.Value, &list) // plans that cannot be read are made anew
	c.planner.Restore(slices.DeleteFunc(list, func(s planner.Saved) bool {
		_, _, live := c.frameworkOf(s.Framework)
		return !live || slices.ContainsFunc(s.Slots, func(x planner.SavedSlots) bool { return x.Resources.Validate(resource.Limits{}) != nil })
	}))
	c.planner.saved.value = it.Value
	c.savePlansIn(savePlansEvery)
}

func (c *Core) watchPlans() {
	if s := &c.planner.saved; !s.busy && s.version != c.planner.Version() {
		c.savePlansIn(savePlansEvery)
	}
}

func (c *Core) savePlansIn(d time.Duration) {
	c.planner.saved.busy = true
	c.timers.set(timerPlanner, forPlans, c.in(d))
}

// savePlans commits the plans if they have changed: the oldest ones, as many as fit an item.
func (c *Core) savePlans() {
	s := &c.planner.saved
	list, changing := c.planner.Save()
	s.version = c.planner.Version()
	if changing {
		s.version-- // so that the plans are compared again
	}
	var value []byte
	for _, pl := range list {
		if one, err := json.Marshal(pl); err == nil && len(value)+len(one)+2 <= registry.MaxItemBytes {
			value = append(append(value, ','), one...)
		}
	}
	if len(value) > 0 {
		value[0] = '['
		value = append(value, ']')
	}
	s.busy = !bytes.Equal(value, s.value)
	if s.busy {
		change := registry.ItemChange{Kind: plansKind, Key: plansKey, Version: registry.AnyVersion, Value: value}
		c.propose(&plansWritten{value}, &registry.ChangeItems{Changes: []registry.ItemChange{change}})
	}
	c.watchPlans()
}

// plansWritten is a write of the plans that waits for the registry.
type plansWritten struct{ value []byte }

func (w *plansWritten) committed(c *Core, results []registry.Result) {
	if results[0].Err != nil {
		c.savePlansIn(writeRetry)
		return
	}
	c.planner.saved.value, c.planner.saved.busy = w.value, false
	c.watchPlans()
}
