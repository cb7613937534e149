package message

import (
	"time"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// CommitStore changes the framework's store, in the masters' log. A session has one call of its store on its way at a time, and repeats it with the
// same Seq after it has subscribed again. A commit that is too long for one call travels in parts: see registry.CommitStore, which has the same fields.
// Answered by StoreAnswer.
type CommitStore struct {
	Seq     uint64
	Part    uint32
	Last    bool
	Commits [][]keyvalue.Change
	// Limit, if positive, lowers the size in bytes to which the store may grow. The master's shell sets
	// it from the caps of the access policy.
	Limit int64
	// Admits says that the commits add new work. The shell gives them a lower limit than others.
	Admits bool
	// Total is like Limit, for all stores together.
	Total int64
}

// MaxStoreParts bounds the parts in one CommitStore, and so how long it delays other writes.
const MaxStoreParts = 12

// HasSeveralParts reports whether Commits holds consecutive parts of one commit, beginning with Part.
// Their sequence numbers end with Seq. The last part of a commit is never among them, so they change
// no key, and the session may abandon them.
func (m *CommitStore) HasSeveralParts() bool { return !m.Last && len(m.Commits) > 1 }

// ReadStore reads a page of the framework's store: entries whose keys begin with Prefix or, with One set, that whose key is Prefix. Answered by
// StoreAnswer.
type ReadStore struct {
	Seq    uint64
	Prefix string
	From   kvtable.Place
	One    bool
	// View replaces the fields above, except Seq. The master answers it from a view, beside the calls
	// that go through the log, whose numbers it does not share.
	View *kvtable.Query
}

// StoreAnswer answers CommitStore and ReadStore once it is committed. With a Reason the call was refused as a whole.
type StoreAnswer struct {
	Seq      uint64
	Reason   offer.Reason
	Outcomes []kvtable.Outcome // one for each commit; none for a part that is not the last
	Entries  []keyvalue.Entry
	Next     kvtable.Place // where the next page begins; zero: nowhere

	Viewed   bool // it answers a ReadStore with View, with Excerpts
	Excerpts kvtable.Excerpts
}

// StandBy tells a framework's instance that another one leads, and that it is subscribed as soon as its turn has come. Heartbeats follow as after
// Subscribed.
type StandBy struct {
	Heartbeat time.Duration
	Relays    bool // the master forwards Relay messages
}

// KindRelay is the last kind that a framework may send. The master sends it, too.
const KindRelay = KindSubscribed - 1

// MaxRelayBytes bounds Relay.Data, so that the message fits a frame.
const MaxRelayBytes = 3 << 20

// Relay carries bytes between the leading instance of a framework and one that stands by. The
// master keeps nothing: a message is lost if its receiver is not connected.
type Relay struct {
	// Instance names the stand-by instance in messages to and from the leading one. It is valid
	// until either of them connects again.
	Instance uint64
	Data     []byte
}

// Alive answers Heartbeat. A silent instance is listed as a problem, or replaced if others stand by.
// With Leaving it is the instance's last message before a clean stop.
type Alive struct{ Leaving bool }

// StoreCallBytes is how much of keys and values a session puts into one CommitStore, with StoreChangeBytes for each change and each commit. The
// last change may pass it by its key, which the registry's limit of 96 KiB leaves room for.
const (
	StoreCallBytes   = 95 << 10
	StoreChangeBytes = 32
)

func (*CommitStore) Kind() Kind { return KindCommitStore }
func (*ReadStore) Kind() Kind   { return KindReadStore }
func (*StoreAnswer) Kind() Kind { return KindStoreAnswer }
func (*StandBy) Kind() Kind     { return KindStandBy }
func (*Relay) Kind() Kind       { return KindRelay }
func (*Alive) Kind() Kind       { return KindAlive }
