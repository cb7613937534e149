package slave

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/isolation/process"
)

// leaseClock records when recent lease renewals were requested, by the clock that supervisors use.
// Only the loop's goroutine uses it.
type leaseClock struct {
	asked []renewal // oldest first
}

type renewal struct {
	seq uint64
	at  time.Duration
}

// maxRenewals exceeds the number of requests that the core tracks.
const maxRenewals = 64

// recordSend must be called before each message is sent, so that a lease never counts from after
// its request.
func (r *leaseClock) recordSend(m message.Message) {
	q, ok := m.(*message.Renew)
	if !ok {
		return
	}
	if len(r.asked) == maxRenewals {
		r.asked = append(r.asked[:0], r.asked[1:]...)
	}
	r.asked = append(r.asked, renewal{q.Seq, process.Clock()})
}

// until returns the expiry of a lease that counts from the request seq, or zero if that is unknown.
func (r *leaseClock) until(seq uint64, lease time.Duration) time.Duration {
	for _, q := range r.asked {
		if q.seq == seq {
			return q.at + lease
		}
	}
	return 0
}
