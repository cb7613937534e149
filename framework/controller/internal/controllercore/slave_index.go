package controllercore

import (
	"slices"

	"github.com/meros-project/meros/offer"
)

// A slaveIndex has the tasks that were last placed on each slave. It is never ranged over.
type slaveIndex map[offer.SlaveID][]placedTask

type placedTask struct {
	object *object
	task   *task
}

// update is called when the places of a task's members may have changed.
func (x slaveIndex) update(o *object, t *task) {
	if slices.EqualFunc(t.indexed, t.Members, func(slave offer.SlaveID, m member) bool { return slave == m.At.Slave }) {
		return
	}
	x.remove(t)
	for _, m := range t.Members {
		t.indexed = append(t.indexed, m.At.Slave)
		if m.At.Slave != "" {
			x[m.At.Slave] = append(x[m.At.Slave], placedTask{o, t})
		}
	}
}

func (x slaveIndex) remove(t *task) {
	for _, slave := range t.indexed {
		x[slave] = slices.DeleteFunc(x[slave], func(p placedTask) bool { return p.task == t })
		if len(x[slave]) == 0 {
			delete(x, slave)
		}
	}
	t.indexed = nil
}
