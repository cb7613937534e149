package discovery

import (
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/meros-project/meros/internal/base/retry"
)

const (
	rejoinEvery = 10 * time.Second // on average
	rejoiners   = 8                // members of a group that search in one round, on average
	seedsAsked  = 3                // in one search
	lostAsked   = 4                // in one search, of each kind; see pickLost
)

// rejoin merges the groups that a partition has left, until ctx ends. The library never contacts a
// member again once it has given it up (hashicorp/memberlist#222).
func (g *Gossip) rejoin(ctx context.Context, list *memberlist.Memberlist, t memberlist.Transport) {
	for retry.Sleep(ctx, rejoinEvery/2+rand.N(rejoinEvery)) {
		if rand.N(max(list.NumMembers(), 1)) >= rejoiners {
			continue
		}

		var searches sync.WaitGroup
		for _, seed := range sample(g.missingSeeds(), seedsAsked) {
			searches.Go(func() { _, _ = list.Join([]string{seed}) })
		}
		var found atomic.Bool // one member brings its whole group
		for _, m := range pickLost(g.table.lostMembers(time.Now())) {
			searches.Go(func() {
				if answersPing(t, m) && !found.Swap(true) {
					_, _ = list.Join([]string{m.Address})
				}
			})
		}
		searches.Wait()
	}
}

// missingSeeds returns the addresses of Config.Join at which no member is alive. Host names are
// always among them, because they may point to another member by now.
func (g *Gossip) missingSeeds() []string {
	return slices.DeleteFunc(slices.Clone(g.cfg.Join), func(address string) bool {
		_, alive := g.table.nameAt(address)
		return alive
	})
}

// pickLost chooses the latest to fail, some masters and some others, so that many machines that are
// gone for good do not hide the other side of a partition. lost has the latest last.
func pickLost(lost []Member) []Member {
	earlier := max(0, len(lost)-lostAsked)
	var masters, others []Member
	for _, m := range lost[:earlier] {
		if m.Tags[TagRole] == RoleMaster {
			masters = append(masters, m)
		} else {
			others = append(others, m)
		}
	}
	return slices.Concat(lost[earlier:], sample(masters, lostAsked), sample(others, lostAsked))
}

// sample shuffles list and returns up to n of its elements.
func sample[T any](list []T, n int) []T {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:min(n, len(list))]
}

// answersPing reports whether a member of this name is at its address, which may have passed to
// another cluster. The library's Ping would carry gossip there.
func answersPing(t memberlist.Transport, m Member) bool {
	conn, err := t.DialTimeout(m.Address, tcpTimeout)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(tcpTimeout))

	const fields = "\x82\xa5SeqNo\x01\xa4Node\xda" // msgpack, up to the length of the name
	ping := append([]byte{msgPing}, fields...)
	ping = binary.BigEndian.AppendUint16(ping, uint16(len(m.Name)))
	if _, err := conn.Write(append(ping, m.Name...)); err != nil {
		return false
	}

	var kind [1]byte
	_, err = io.ReadFull(conn, kind[:])
	return err == nil && kind[0] == msgAck
}
