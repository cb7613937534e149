package metering

import (
	"cmp"
	"strings"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A container is that of a task, or of a custom executor with its tasks.
type container struct {
	id         string
	ref        message.ContainerRef
	name, role string
	service    string      // empty unless it is an instance of one
	held       message.Use // its tasks, requests and volumes
	series     *series
}

func (c *container) use() message.ContainerUse {
	if c.series.samples < 2 {
		return message.ContainerUse{}
	}
	u := c.series.use()
	u.Add(c.held)
	return message.ContainerUse{Measured: true, Use: u}
}

func containersOf(v *slavecore.View, volumes volumeSet) []container {
	var all []container
	for _, f := range v.Frameworks {
		custom := map[offer.ExecutorID]int{} // indexes of all
		for _, e := range f.Executors {
			if e.Container == "" {
				continue
			}
			held := message.RequestOf(e.Resources)
			held.Add(volumes.take(e.Role, e.Resources, e.Volumes))
			custom[e.ID] = len(all)
			all = append(all, container{id: e.Container, ref: message.ContainerRef{Framework: f.ID, Executor: e.ID}, role: e.Role, held: held})
		}
		for _, t := range f.Tasks {
			if t.State.Terminal() {
				continue
			}
			held := message.RequestOf(t.Resources)
			held.Tasks = 1
			held.Add(volumes.take(t.Role, t.Resources, t.Volumes))
			if i, ok := custom[t.Executor]; ok {
				all[i].held.Add(held)
			} else if t.Container != "" && t.State != offer.Staging {
				all = append(all, container{id: t.Container, ref: message.ContainerRef{Framework: f.ID, Task: t.ID},
					name: t.Name, role: t.Role, service: serviceOf(t.Task), held: held})
			}
		}
	}
	return all
}

// serviceOf returns a task's name in service discovery. An endless task is a service without one too.
func serviceOf(t *offer.Task) string {
	if name, _ := t.Service(); name != "" || !t.Endless {
		return name
	}
	return strings.ToValidUTF8(cmp.Or(t.Budget.Name, t.Name, string(t.ID)), "?") // as a metric label must be
}

type volumeKey struct{ role, id string }

func keyOf(volume *resource.Resource) volumeKey { return volumeKey{volume.Role(), volume.Volume.ID} }

// A volumeSet has the measured volumes that no container has been charged for yet.
type volumeSet map[volumeKey]message.Use

// take removes and sums a container's volumes, so that one which several mount counts once.
func (set volumeSet) take(role string, held resource.Resources, mounts []offer.Volume) (sum message.Use) {
	charge := func(key volumeKey) {
		sum.Add(set[key])
		delete(set, key)
	}
	for _, volume := range held.Volumes() {
		charge(keyOf(&volume))
	}
	for _, mount := range mounts {
		charge(volumeKey{role, mount.Persistent})
	}
	return sum
}
