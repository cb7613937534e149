package planner

// With one plan at a time, two roles whose gangs alternate would each hold nothing when the next plan
// is made. A third role would never get it if it ran anything, however small. So roles below their
// share take turns.

// firstOfRoles returns the first demand of each role that the pass is looking at.
func (p *Planner) firstOfRoles() (list []*demand) {
	for _, d := range p.pass.list {
		if d != nil && (len(list) == 0 || list[len(list)-1].client.Role != d.client.Role) {
			list = append(list, d)
		}
	}
	return list
}

// countTurn notes which roles a new ordinary plan has skipped.
func (p *Planner) countTurn(pl *plan) {
	pl.demand.retry.skipped = 0
	for _, d := range p.firstOfRoles() {
		if d.client.Role != pl.who.Role && !d.gone && p.covers(pl.demand, d) {
			d.retry.skipped++
		}
	}
}

// serveSkipped gives the next plan to a role below its share that has waited for a whole round.
func (p *Planner) serveSkipped() bool {
	if p.pass.roles < 3 {
		return false
	}
	firsts := p.firstOfRoles()
	if p.quota.hasGuaranteeLeft(p.pass.firstRole, firsts[0].next()) {
		return false
	}
	for _, d := range firsts {
		due := int(d.retry.skipped) >= p.pass.roles-1 && len(d.plans) == 0 && !p.minimal(d)
		if !due || p.work.used > maxWork/2+p.work.extra || p.crowded(d) {
			continue
		}
		d.retry.skipped = 0
		if !p.roleHasShare(branch(d.client.Role, p.pass.firstRole)) && (p.grantNow(d) || p.makeRoom(d)) {
			return true
		}
	}
	return false
}
