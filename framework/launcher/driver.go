package launcher

import (
	"maps"
	"slices"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/hidden"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
)

type driverSlot = hidden.Slot

// driver implements launcherdriver.Driver. Continue and Restore are in continue.go.
type driver struct{ l *Launcher }

func (d driver) KillAndRelease(id string) error {
	return d.l.ask(launchercore.Killed{ID: id, Release: true})
}

func (d driver) Discount(task offer.TaskID, operators []core.Operator) error {
	return d.l.ask(launchercore.Discounted{Task: task, Operators: slices.Clone(operators)})
}

func (d driver) Regroup(set string, groups map[string]int) error {
	return d.l.ask(launchercore.Regrouped{Set: set, Groups: maps.Clone(groups)})
}

func (d driver) WipeIfEmpty(task offer.TaskID, role string) error {
	return d.l.ask(launchercore.Abandoned{Task: task, Role: role, IfEmpty: true})
}

func (d driver) KeepHome(task offer.TaskID, keep bool) error {
	return d.l.ask(launchercore.HomeKept{Task: task, Keep: keep})
}

func (d driver) Considered(set string) launchercore.Considered {
	d.l.mu.Lock()
	defer d.l.mu.Unlock()
	c, _ := d.l.core.Considered(set)
	return plain.Clone(c)
}
