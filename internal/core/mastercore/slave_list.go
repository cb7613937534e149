package mastercore

import (
	"fmt"
	"hash/fnv"

	"github.com/meros-project/meros/internal/base/invariant"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// A page of slaves ends at whichever of these limits it reaches first.
const (
	pageSlaves     = 256
	pageSlaveBytes = 1 << 20
)

// slaveList answers the frameworks that poll for slaves. It remembers the digest of each page, so a
// poll reads only the pages in which a slave has changed.
type slaveList struct {
	pages   []listedPage // from the first, without gaps
	changes uint32
}

type listedPage struct {
	from, next uint32
	digest     uint64 // zero if one of its slaves may have changed
}

// touch is called when something that offer.ListedSlave shows of a slave may have changed.
func (l *slaveList) touch(s *slave) {
	l.changes++
	n, _ := registry.SlaveNumber(s.info.ID)
	for i := range l.pages {
		if p := &l.pages[i]; p.next == 0 || n < uint64(p.next) {
			p.digest = 0
			return
		}
	}
}

func (l *slaveList) answer(c *Core, m *message.ListSlaves) *message.SlaveList {
	version := c.cfg.Reign<<32 + uint64(l.changes)
	if m.From == 0 && m.Version != 0 && m.Version == version {
		return &message.SlaveList{Digest: m.Digest, Unchanged: true, Version: version}
	}
	for _, p := range l.pages {
		if p.from == m.From && p.digest != 0 && p.digest == m.Digest {
			return &message.SlaveList{From: p.from, Next: p.next, Digest: p.digest, Unchanged: true, Version: version}
		}
	}
	page := readSlavePage(c, m.From)
	page.Version = version
	l.remember(listedPage{page.From, page.Next, page.Digest})
	if page.Digest == m.Digest {
		page.Slaves, page.Unchanged = nil, true
	}
	return page
}

// remember ignores a page that does not begin where a known one ends.
func (l *slaveList) remember(page listedPage) {
	from := uint32(0)
	for i, p := range l.pages {
		if p.from == page.from && p.next == page.next {
			l.pages[i] = page
			return
		}
		if p.from == page.from { // the later pages begin elsewhere now
			l.pages = append(l.pages[:i], page)
			return
		}
		from = p.next
	}
	if from == page.from {
		l.pages = append(l.pages, page)
	}
}

// check finds a change of a slave that touch was not called for.
func (l *slaveList) check(c *Core) error {
	for _, p := range l.pages {
		if p.digest != 0 && readSlavePage(c, p.from).Digest != p.digest {
			return invariant.Violated("R1", "the page of slaves from number %d has changed unnoticed", p.from)
		}
	}
	return nil
}

// readSlavePage returns a page of the slaves that are not gone. Those that have yet to register with
// this leader are listed too, so a failover changes nothing.
func readSlavePage(c *Core, from uint32) *message.SlaveList {
	page, digest, size := &message.SlaveList{From: from}, fnv.New64a(), 0
	next := from
	for n, s := range c.slaves.from(from) {
		if !s.exists() {
			continue
		}
		if len(page.Slaves) == pageSlaves || size > pageSlaveBytes {
			page.Next = next
			break
		}
		next = n + 1
		l := offer.ListedSlave{ID: s.info.ID, Hostname: s.info.Hostname, Attributes: s.info.Attributes, Domain: s.info.Domain,
			Resources: s.info.Resources.Quantities(), Unreachable: s.state == slaveUnreachable, Draining: s.inactive || s.drain != nil}
		fmt.Fprintln(digest, l)
		page.Slaves = append(page.Slaves, l)
		size += message.SizeOfSlave(&s.info)
	}
	page.Digest = digest.Sum64() | 1
	return page
}
