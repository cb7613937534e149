package history

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	// askTimeout bounds a whole query, and roundTimeout the wait for a slave's answer.
	askTimeout   = 15 * time.Second
	roundTimeout = 5 * time.Second
)

// A Result is one page of records, newest first.
type Result struct {
	Records []Record
	Next    *Key // the Query.Before of the next page; nil if there is none
	Missing []Missing
}

// Missing names a slave whose records are not, or not all, in a Result.
type Missing struct {
	Slave    offer.SlaveID `json:"slave_id"`
	Hostname string        `json:"hostname"`
	Why      string        `json:"why"` // completes "the slave ...", as in "is unreachable"
}

// A Peer is a slave that can be asked.
type Peer struct {
	Slave    offer.SlaveID
	Hostname string
	Link     *Link
}

// A Link is the leader's end of a slave's connection. It is safe for concurrent use.
type Link struct {
	send func(*message.HistoryQuery)

	mu      sync.Mutex
	seq     uint64
	waiting map[uint64]func(*message.HistoryAnswer)
}

// NewLink returns a link that sends with a function that must not block.
func NewLink(send func(*message.HistoryQuery)) *Link {
	return &Link{send: send, waiting: map[uint64]func(*message.HistoryAnswer){}}
}

// ask sends a query, and has done called at most once with its answer.
func (l *Link) ask(m *message.HistoryQuery, done func(*message.HistoryAnswer)) (seq uint64) {
	l.mu.Lock()
	l.seq++
	seq, m.Seq = l.seq, l.seq
	l.waiting[seq] = done
	l.mu.Unlock()
	l.send(m)
	return seq
}

// forget ends the wait for an answer, and returns the function that waited, if any.
func (l *Link) forget(seq uint64) func(*message.HistoryAnswer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	done := l.waiting[seq]
	delete(l.waiting, seq)
	return done
}

// Deliver takes an answer from the connection, and drops it if nobody waits for it. It never blocks.
func (l *Link) Deliver(m *message.HistoryAnswer) {
	if done := l.forget(m.Seq); done != nil {
		done(m)
	}
}

// A source is a slave in the course of one query.
type source struct {
	Peer
	filter []byte // the query as it gets it
	before *Key   // its oldest record so far
	more   bool   // it has records after that one
	failed string // see Missing.Why
}

// Ask returns the newest records that match q and that the caller of ctx may see. Known has those
// that the leader remembers itself; each counts only if its slave sends none of that task.
//
// Each slave is first asked for little more than its even share of the limit. Only those whose
// last record made it onto the page are asked for more, so the traffic grows with the sum of the
// limit and the number of slaves, and not with their product.
func Ask(ctx context.Context, q *Query, peers []Peer, known []Record) (Result, error) {
	filter, err := json.Marshal(q)
	if err != nil {
		return Result{}, err
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	sources := make([]*source, len(peers))
	for i, p := range peers {
		sources[i] = &source{Peer: p, filter: filter, before: q.Before}
		// A slave's records lack its host name, so it does not get the words that are in that.
		own := *q
		own.Words = slices.DeleteFunc(slices.Clone(q.Words), func(word string) bool { return q.inHostname(p.Slave, word) })
		if len(own.Words) < len(q.Words) {
			sources[i].filter, _ = json.Marshal(own) // it worked for q
		}
	}
	wanted := q.Limit + 1 // one more tells whether there is another page
	var found []Record
	for pending, each := sources, 2*wanted/max(len(peers), 1)+1; len(pending) > 0; each = min(4*each, MaxLimit) {
		round(asking, pending, min(each, wanted), func(s *source, m *message.HistoryAnswer) {
			for _, r := range s.take(m) {
				if (q.Matches(&r) || q.Live && r.ID == q.ID) && access.Can(ctx, access.ViewFramework, r.Object()) {
					found = append(found, r)
				}
			}
		})
		found = newest(found, wanted)
		pending = slices.DeleteFunc(slices.Clone(pending), func(s *source) bool {
			return s.failed != "" || !s.more || len(found) == wanted && s.before.Compare(&found[wanted-1].Key) >= 0
		})
	}
	found = newest(withKnown(found, known), wanted)
	var result Result
	if len(found) == wanted {
		found, result.Next = found[:q.Limit], new(found[q.Limit-1].Key)
	}
	result.Records = withoutRepeats(found)
	for i := range result.Records {
		if r := &result.Records[i]; !access.Can(ctx, access.ReadTask, r.Object()) {
			r.Command = "" // it may say as much as the output does
			r.Message = phrase.WithoutStderr(r.Message)
		}
	}
	for _, s := range sources {
		if s.failed != "" {
			result.Missing = append(result.Missing, Missing{s.Slave, s.Hostname, s.failed})
		}
	}
	return result, nil
}

// round asks each source for limit records and passes on the answers. It uses at most half of the
// time that is left, so that one silent slave does not cost the others their further rounds.
func round(ctx context.Context, sources []*source, limit int, take func(*source, *message.HistoryAnswer)) {
	for _, s := range sources {
		s.failed = "did not answer in time"
	}
	if ctx.Err() != nil {
		return
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, min(roundTimeout, time.Until(deadline)/2))
	defer cancel()
	type reply struct {
		from   *source
		answer *message.HistoryAnswer
	}
	replies := make(chan reply, len(sources))
	for _, s := range sources {
		m := &message.HistoryQuery{Filter: s.filter, Limit: uint32(limit)}
		if s.before != nil {
			m.Before = s.before.Cursor()
		}
		seq := s.Link.ask(m, func(answer *message.HistoryAnswer) { replies <- reply{s, answer} })
		defer func() { s.Link.forget(seq) }()
	}
	for left := len(sources); left > 0 && (ctx.Err() == nil || len(replies) > 0); {
		select {
		case r := <-replies:
			take(r.from, r.answer)
			left--
		case <-ctx.Done():
		}
	}
}

// take returns the records of an answer, and moves the source's cursor past them.
func (s *source) take(m *message.HistoryAnswer) []Record {
	s.more, s.failed = m.More, clip(m.Error, maxText)
	records := slices.DeleteFunc(decodeAll(m.Records), func(r Record) bool { return r.Slave != s.Slave })
	if n := len(records); n > 0 && (s.before == nil || records[n-1].Compare(s.before) > 0) {
		s.before = new(records[n-1].Key)
	} else if s.more {
		s.failed = cmp.Or(s.failed, "sent an answer that is not understood")
	}
	return records
}

// newest sorts records and returns the first n.
func newest(records []Record, n int) []Record {
	slices.SortFunc(records, func(a, b Record) int { return a.Compare(&b.Key) })
	return records[:min(len(records), n)]
}

// withKnown adds the records that the leader has of tasks that are not in found.
func withKnown(found, known []Record) []Record {
	have := make(map[Key]bool, len(found))
	for _, r := range found {
		r.Ended = time.Time{}
		have[r.Key] = true
	}
	for _, r := range known {
		if !have[Key{Slave: r.Slave, Framework: r.Framework, ID: r.ID}] {
			found = append(found, r)
		}
	}
	return found
}

// withoutRepeats keeps the newest record of each run. A slave that crashed after it had recorded an
// end, and before it had journaled it, records it again.
func withoutRepeats(records []Record) []Record {
	seen := make(map[Key]bool, len(records))
	return slices.DeleteFunc(records, func(r Record) bool {
		run := Key{r.Started, r.Slave, r.Framework, r.ID}
		repeated := seen[run] && !r.Started.IsZero()
		seen[run] = true
		return repeated
	})
}
