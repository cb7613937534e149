package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxSettling bounds how long a dead slave delays new volumes after an election.
const maxSettling = time.Minute

// maxSearchedSlaves bounds the work for one page of volumes.
const maxSearchedSlaves = 1 << 16

// listVolumes answers with the volumes of a range of slaves.
func (c *Core) listVolumes(f *framework, m *message.ListVolumes) {
	page := &message.VolumePage{Serial: m.Serial, From: m.From}
	page.Settling = c.counts.recovering > 0 && c.tick < moment(maxSettling)
	roles := slices.Sorted(slices.Values(m.Roles))
	size, searched := 0, 0
	for n, s := range c.slaves.from(m.From) {
		if !s.exists() {
			continue
		}
		if size > pageSlaveBytes || searched == maxSearchedSlaves {
			page.Next = n
			break
		}
		searched++
		if found := c.volumesOn(s, f, roles, m.Own); len(found) > 0 {
			page.Volumes = append(page.Volumes, found...)
			size += message.SizeOfSlave(&s.info)
		}
	}
	for _, id := range m.Slaves {
		n, s, known := c.slaveOf(id)
		onPage := n >= m.From && (page.Next == 0 || n < page.Next)
		if !known || !onPage {
			continue
		}
		if s.state == slaveGone || s.totalConfirmed() {
			page.Complete = append(page.Complete, id)
		}
		hasLeft := s.state == slaveAbsent && c.left.has(n)
		if s.state == slaveGone || hasLeft {
			page.Gone = append(page.Gone, id)
		}
		if c.inMaintenance(s) {
			page.TakenDown = append(page.TakenDown, id)
			if !s.hasWindow(c.maintenanceStart(s)) {
				page.Unscheduled = append(page.Unscheduled, id)
			}
		}
	}
	c.sendToFramework(f, page)
}

func (c *Core) volumesOn(s *slave, asking *framework, sortedRoles []string, allOwn bool) (found []offer.ListedVolume) {
	var support offer.Support
	if s.program != nil {
		support = c.supportFor(s, &asking.info)
	}
	for _, r := range s.info.Resources.Volumes() {
		if len(r.Reservations) == 0 {
			continue
		}
		labels := r.Reservations[len(r.Reservations)-1].Labels
		var maker offer.FrameworkID
		if i := slices.IndexFunc(labels, func(l resource.Label) bool { return l.Key == offer.FrameworkLabel }); i >= 0 {
			maker = offer.FrameworkID(labels[i].Value)
		}
		own := maker == asking.info.ID
		if _, inRoles := slices.BinarySearch(sortedRoles, r.Role()); !inRoles && !(own && allOwn) {
			continue
		}
		if _, _, live := c.frameworkOf(maker); own || !live {
			found = append(found, offer.ListedVolume{ID: r.Volume.ID, Role: r.Role(), Slave: s.info.ID, Hostname: s.info.Hostname,
				Labels: labels, Own: own, Unconfirmed: !s.totalConfirmed(), Support: support, Withheld: !s.offerable()})
		}
	}
	return found
}

// totalConfirmed reports whether the slave agrees with info.Resources. The master applies an
// operation before the slave, which may refuse it.
func (s *slave) totalConfirmed() bool {
	return s.acceptsMessages() && !s.hasOpenOperation()
}

func (s *slave) hasOpenOperation() bool {
	return slices.ContainsFunc(s.operations, func(op operation) bool { return !op.state.Terminal() })
}
