package mastercore

import (
	"fmt"
	"hash/fnv"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A page of slaves ends at whichever of these limits it reaches first.
const (
	pageSlaves       = 256
	pageSlaveBytes   = 1 << 20
	pageSlaveNumbers = 1 << 16
)

// listSlaves answers with a page of the slaves that are not gone. Those that have yet to register with
// this leader are listed too, so a failover changes nothing.
func (c *Core) listSlaves(f *framework, m *message.ListSlaves) {
	page, digest, size := &message.SlaveList{From: m.From}, fnv.New64a(), 0
	for n := max(m.From, 1); n <= c.maxSlave; n++ {
		if len(page.Slaves) == pageSlaves || size > pageSlaveBytes || n-m.From > pageSlaveNumbers {
			page.Next = n
			break
		}
		s := c.slaves.get(n)
		if s == nil || s.state == slaveAbsent || s.state == slaveGone {
			continue
		}
		l := offer.ListedSlave{ID: s.info.ID, Hostname: s.info.Hostname, Attributes: s.info.Attributes, Domain: s.info.Domain,
			Resources: s.info.Resources.Quantities(), Unreachable: s.state == slaveUnreachable, Draining: s.inactive || s.drain != nil}
		fmt.Fprintln(digest, l)
		page.Slaves = append(page.Slaves, l)
		size += message.SizeOfSlave(&s.info)
	}
	page.Digest = digest.Sum64() | 1
	if page.Digest == m.Digest {
		page.Slaves, page.Unchanged = nil, true
	}
	c.sendToFramework(f, page)
}
