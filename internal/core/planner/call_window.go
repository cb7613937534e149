package planner

// callWindow is how many function calls may be in the outstanding grants of a framework that has no
// flow control of its own. A launcher of release 4 sends all their launches at once, and may close
// its connection once 8 MiB are queued. A call has up to 256 KiB of input.
const callWindow = 24

// usesCallWindow reports whether a demand's grants count against callWindow.
func (p *Planner) usesCallWindow(d *demand) bool {
	prefer := d.units[0].prefer
	calls := prefer != nil && prefer.function != ""
	return calls && !d.gang && p.cluster.Framework(d.client.owner.framework).NeedsWindow
}

func (o *owner) callWindowFull() bool { return o.grantedCalls >= callWindow }

// limitCalls lowers the units of one decision to the room in the window.
func (p *Planner) limitCalls(d *demand, units int) int {
	if !p.usesCallWindow(d) {
		return units
	}
	room := callWindow - d.client.owner.grantedCalls
	return min(units, max(room, 1)) // a demand that gets nothing would plan or preempt
}

func (p *Planner) enterCallWindow(g *Grant) {
	if !p.usesCallWindow(g.demand) {
		return
	}
	g.calls += totalUnits(g.Units)
	g.demand.client.owner.grantedCalls += g.calls
}

func (p *Planner) leaveCallWindow(g *Grant) {
	o := g.demand.client.owner
	if o.callWindowFull() {
		p.Changed()
	}
	o.grantedCalls -= g.calls
}
