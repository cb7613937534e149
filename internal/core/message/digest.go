package message

import (
	"iter"

	"github.com/meros-project/meros/offer"
)

// Slaves keep guards, confirmations and service ports across an election. To send them all again
// would take the square of the cluster's size, so the leader and a slave compare digests instead.

// Buckets is how many sums a digest has. Entries are spread over them by their slave's ID.
const Buckets = 256

// A PeerEntry is what is held of another slave: the version of its Guard, or the Run in which it has
// confirmed the holder's newest Guard. Value is zero if that is out of date.
type PeerEntry struct {
	Slave offer.SlaveID
	Value uint64
}

// A Summary has the leader's digests, each of Buckets sums of PeerEntry.Hash. They leave out the
// slave that receives them.
type Summary struct {
	Guards  []uint64 // of the guards that have ports
	Members []uint64 // of the slaves that filter; only for a slave whose guard has ports
}

// A Difference answers one digest of a Summary.
type Difference struct {
	Buckets []uint16    // those whose sums differ
	Held    []PeerEntry // all that the slave has in them
}

// hashOf is FNV-1a with the finalizer of SplitMix64, so that sums of similar inputs differ. Nodes of
// different releases must agree on it.
func hashOf(text string, number uint64) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 1099511628211
	}
	return mix(mix(h) + number)
}

func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// BucketOf returns the bucket of a slave's entries.
func BucketOf(slave offer.SlaveID) uint16 { return uint16(hashOf(string(slave), 0) % Buckets) }

// Hash returns what the entry adds to the sum of its bucket.
func (e PeerEntry) Hash() uint64 { return hashOf(string(e.Slave), e.Value) }

// Compare returns how the held entries differ from a digest. It returns nil if they do not, or if
// there is no digest.
func Compare(digest []uint64, held iter.Seq[PeerEntry]) *Difference {
	if len(digest) != Buckets {
		return nil
	}
	var sums [Buckets]uint64
	for e := range held {
		sums[BucketOf(e.Slave)] += e.Hash()
	}
	var d Difference
	for b := range uint16(Buckets) {
		if sums[b] != digest[b] {
			d.Buckets = append(d.Buckets, b)
		}
	}
	if len(d.Buckets) == 0 {
		return nil
	}
	for e := range held {
		if b := BucketOf(e.Slave); sums[b] != digest[b] {
			d.Held = append(d.Held, e)
		}
	}
	return &d
}

// DigestOfPorts returns the digest of a set of service ports. It is zero for none.
func DigestOfPorts(ports []ServicePort) (sum uint64) {
	for _, p := range ports {
		number := uint64(p.Port) << 1
		if p.UDP {
			number |= 1
		}
		if p.Narrow {
			number |= 1 << 17
		}
		sum += hashOf(p.Name, number)
	}
	return sum
}
