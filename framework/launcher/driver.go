package launcher

import (
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/launcherdriver"
	"github.com/meros-project/meros/internal/base/plain"
)

// driverSlot is embedded under this name, so that it exports nothing.
type driverSlot = launcherdriver.Slot

// driver implements launcherdriver.Driver. Continue and Restore are in continue.go.
type driver struct{ l *Launcher }

func (d driver) Ask(request launchercore.Event) error { return d.l.ask(plain.Clone(request)) }

func (d driver) Considered(set string) launchercore.Considered {
	d.l.mu.Lock()
	defer d.l.mu.Unlock()
	c, _ := d.l.core.Considered(set)
	return plain.Clone(c)
}
