package slavecore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer"
)

// Listening lists the sockets of the host's network that wait for clients: those in the slave's
// ports resource, and those of private tasks. It is repeated while there are any.
type Listening struct{ Sockets []Listener }

// A Listener is one of them.
type Listener struct {
	Port      uint16
	UDP       bool
	IP        string // empty for all IPv4 addresses
	Container string // that holds it; empty if none is known to
}

func (Listening) event() {}

// maxBusyPorts bounds Pong.BusyPorts.
const maxBusyPorts = 4096

// listening finds the tasks whose port another task holds, and the ports that must not be offered.
// A process of the host proves nothing: a task may have had it started, as with docker run.
func (c *Core) listening(ev Listening) {
	offered := c.slave.Resources.Ports()
	owners := map[uint16]*task{} // never ranged over
	var live []*task
	for f := range c.frameworks.all {
		for t := range f.tasks.all {
			if t.state.Terminal() {
				continue
			}
			live = append(live, t)
			ports := t.info.Resources.Ports()
			if t.exec != nil {
				ports = ports.Add(t.exec.info.Resources.Ports())
			}
			for port := range ports.Take(maxBusyPorts).Values() {
				owners[uint16(port)] = t
			}
		}
	}
	var busy []uint16
	var taken, open string
	takenPorts := map[*task]uint16{} // likewise
	for _, l := range ev.Sockets {
		owner, holder := owners[l.Port], c.containers[l.Container]
		switch {
		case l.Container != "" && (holder == nil || holder.task != nil && holder.task.state.Terminal()): // it is about to close
			continue
		case owner != nil && (holder == nil || owner.container == l.Container || holder.task != nil && owner.groupID != 0 && owner.groupID == holder.task.groupID):
			continue
		case offered.Has(uint64(l.Port)):
			busy = append(busy, l.Port)
		}
		if owner != nil && c.takesTraffic(l, owner) {
			takenPorts[owner] = l.Port
			taken = fmt.Sprintf("%s listens on port %d, which was given to task %s", holder.describe(), l.Port, owner.info.ID)
		}
		if holder != nil && holder.task != nil && holder.task.info.Private() && !l.UDP {
			open = fmt.Sprintf("runs the private %s, which listens on port %d without being given it; that port is not protected", holder.describe(), l.Port)
		}
	}
	for _, t := range live {
		if port := takenPorts[t]; port != t.takenPort {
			t.takenPort = port
			c.reportService(t)
		}
	}
	slices.Sort(busy)
	busy = slices.Compact(busy)
	if busy = busy[:min(len(busy), maxBusyPorts)]; !slices.Equal(busy, c.self.busyPorts) {
		c.self.busyPorts, c.self.changed = busy, true
	}
	if taken != "" {
		taken = "has a port conflict: " + taken
	}
	c.setProblem(SetProblem{Problem: offer.Problem{Code: "port-taken", Severity: offer.SeverityWarning, Message: taken,
		Advice: "Kill the task that holds the port, and have it listen on the ports that it is given."}})
	c.setProblem(SetProblem{Problem: offer.Problem{Code: "private-port-open", Severity: offer.SeverityWarning, Message: open,
		Advice: "Have it listen on $PORT0, or run it on the bridge."}})
}

// takesTraffic reports whether a socket at a task's port can get what is meant for the task. On the
// bridge it cannot, because the port is translated first.
func (c *Core) takesTraffic(l Listener, t *task) bool {
	_, ports := t.info.Service()
	published := slices.ContainsFunc(ports, func(p offer.EndpointPort) bool { return p.Number == l.Port && p.UDP == l.UDP })
	checked := !l.UDP && t.info.Health != nil && t.info.Health.Check.Port == l.Port
	return t.info.Network == offer.NetworkHost && (published && (l.IP == "" || l.IP == c.registration.ip) || checked && (l.IP == "" || l.IP == "127.0.0.1"))
}

func (ct *container) describe() string {
	if ct.task != nil {
		return "task " + string(ct.task.info.ID)
	}
	return "executor " + string(ct.exec.info.ID)
}

// failIfTaken fails a check that another task may have answered. It does not name that task, which
// may be another tenant's.
func (t *task) failIfTaken(ev *Probed) {
	if t.takenPort != 0 {
		ev.Result, ev.Error = offer.CheckResult{}, fmt.Sprintf("another task listens on its port %d", t.takenPort)
	}
}
