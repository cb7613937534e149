package discovery

import (
	"context"
	"maps"
	"strconv"
	"time"

	"github.com/meros-project/meros/election"
)

// leaderOf returns the master with the highest reign among those that are there.
func leaderOf(members []Member) (leader election.Peer, reign uint64) {
	for _, m := range members {
		if r := m.leads(); r > reign {
			leader, reign = election.Peer{ID: m.Name, Address: m.Tags[TagAddress]}, r
		}
	}
	return leader, reign
}

// leads is the reign that a member claims, 0 for none.
func (m Member) leads() uint64 {
	if m.State != Alive || m.Tags[TagRole] != RoleMaster || m.Tags[TagAddress] == "" {
		return 0
	}
	reign, _ := strconv.ParseUint(m.Tags[TagLeader], 10, 64)
	return reign
}

// rivalFor is how long two masters of one cluster may both be said to lead: the one that was deposed may not have noticed, or not said so.
const rivalFor = 10 * time.Second

// rivals are the masters that say that they lead while this one does, by name, and since when; the zero time once that was logged.
type rivals map[string]time.Time

// look logs a line about each that has been one for long.
func (r rivals) look(g *Gossip, now time.Time) {
	others := map[string]Member{}
	if g.leads() {
		for _, m := range g.Members() {
			if m.Name != g.cfg.Name && m.leads() > 0 {
				others[m.Name] = m
			}
		}
	}
	maps.DeleteFunc(r, func(name string, _ time.Time) bool { return others[name].Name == "" })
	for name, m := range others {
		switch since, known := r[name]; {
		case !known:
			r[name] = now
		case !since.IsZero() && now.Sub(since) >= rivalFor:
			r[name] = time.Time{}
			g.cfg.Logger.Warn("a second master claims to lead: it is an impostor, or another cluster has the same name and gossip key; existing nodes stay with their "+
				"cluster, but new nodes may join either; give one cluster another key", "master", m.Tags[TagAddress], "reign", m.Tags[TagLeader], "cluster", g.cfg.Cluster)
		}
	}
}

// RoleMaster is the TagRole of masters. A Detector ignores other members.
const RoleMaster = "master"

type detector struct{ g *Gossip }

// Detector returns a detector of the master with the highest TagLeader. It works while g runs. It
// implements election.Hearsay, so a false claim to lead cannot keep slaves and frameworks from the
// real leader.
func (g *Gossip) Detector() election.Hearsay { return detector{g} }

// Masters implements election.Hearsay. One that has failed, as the gossip has it, may be there all the same.
func (d detector) Masters() (addresses []string) {
	for _, m := range d.g.Members() {
		if address := m.Tags[TagAddress]; m.Tags[TagRole] == RoleMaster && address != "" && m.State != Left {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// SeesMaster reports whether a master is alive in the gossip. A slave reports a problem if not.
func (d detector) SeesMaster() bool { return d.g.table.hasLiveMaster() }

// Detect implements election.Detector.
func (d detector) Detect(ctx context.Context, previous election.Peer) (election.Peer, error) {
	for {
		members, changed := d.g.table.snapshot(time.Now())
		if leader, reign := leaderOf(members); reign > 0 && leader != previous {
			return leader, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return election.Peer{}, ctx.Err()
		}
	}
}
