package launcher

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// A stand-by instance sends its calls to the leading one through the master, which may lose them.
// So the frames of a stream are numbered in each direction. A side that misses one, and a new leader
// that has seen none, makes the stand-by instance start a new stream with all calls that still wait.
// Every call is idempotent.

const (
	pingEvery = 200 * time.Millisecond // while calls wait, to find a new leader
	// frameBytes is the size beyond which a frame takes nothing more. The largest request or result
	// still fits behind it.
	frameBytes = 256 << 10
)

// A frame is one message between two instances. Fields may be added, but not changed.
type frame struct {
	Stream uint64
	Seq    uint64 // from 1

	Calls []frameCall
	Drop  []uint64 // calls that nobody waits for any more

	Ack     uint64 // the last frame that the leader has received
	Reset   bool   // the leader does not know the stream, or has missed a frame
	Replies []frameReply
}

type frameCall struct {
	N      uint64
	Specs  []json.RawMessage
	Action action
	Age    time.Duration

	call *call // on the leader; nil if err is set
	err  error
}

type frameReply struct {
	N      uint64
	Result Result
	Err    string
	Is     int // 1 + the index in relayedErrors
	Reason offer.Reason
}

var relayedErrors = []error{ErrIDReused, ErrUnknownTask, ErrCycle, ErrOutcomeUnknown, store.ErrFull}

// A relayedError is an error of the leading instance.
type relayedError struct {
	text string
	is   error
}

func (e *relayedError) Error() string { return e.text }
func (e *relayedError) Unwrap() error { return e.is }

func replyOf(n uint64, r Result, err error) frameReply {
	reply := frameReply{N: n, Result: r}
	if err != nil {
		reply.Err = validText(err.Error())
		reply.Is = 1 + slices.IndexFunc(relayedErrors, func(e error) bool { return errors.Is(err, e) })
		if refusal, is := errors.AsType[*offer.Refusal](err); is {
			reply.Reason = refusal.Reason
		}
	}
	return reply
}

func (r *frameReply) err() error {
	switch {
	case r.Err == "":
		return nil
	case r.Is > 0 && r.Is <= len(relayedErrors):
		return &relayedError{r.Err, relayedErrors[r.Is-1]}
	}
	return &relayedError{r.Err, offer.Refuse(r.Reason, r.Err)}
}

// decodeFrame reads a frame and validates its calls by this instance's Config.
func decodeFrame(data []byte, cfg core.Config) (*frame, error) {
	f := new(frame)
	if err := json.Unmarshal(data, f); err != nil {
		return nil, err
	}
	for i := range f.Calls {
		fc := &f.Calls[i]
		specs := make([]spec, len(fc.Specs))
		for k := 0; k < len(specs) && fc.err == nil; k++ {
			specs[k], fc.err = decodeSpec(fc.Specs[k])
		}
		if fc.err == nil {
			fc.call = &call{action: fc.Action, age: fc.Age}
			fc.err = fc.call.prepare(specs, cfg, new(encoder))
		}
	}
	return f, nil
}

// An uplink is the stand-by instance's end of a stream. One frame with calls is in flight at a time.
type uplink struct {
	d           *durable
	stream      uint64
	sent, acked uint64
	received    uint64
	unsent      []*call
	dropped     []uint64
	pinging     bool
}

func (u *uplink) restart() {
	*u = uplink{d: u.d, stream: u.stream + 1, unsent: u.d.pending(), pinging: u.pinging}
	u.send(false)
}

func (u *uplink) add(c *call) {
	if len(u.unsent) > 2*len(u.d.calls)+1024 { // no leader takes them, and callers give up
		u.unsent = slices.DeleteFunc(u.unsent, func(c *call) bool { return c.over })
	}
	u.unsent = append(u.unsent, c)
	u.send(false)
}

func (u *uplink) drop(c *call) {
	if !c.sent.IsZero() {
		u.dropped = append(u.dropped, c.number)
		u.send(false)
	}
}

// send sends what waits if the leader has acknowledged everything, and else a ping if asked to.
func (u *uplink) send(ping bool) {
	f := frame{Stream: u.stream, Seq: u.sent + 1}
	if u.received > 0 && u.acked == u.sent {
		f.Drop, u.dropped = u.dropped, nil
		for bytes := 0; len(u.unsent) > 0 && bytes < frameBytes; u.unsent = u.unsent[1:] {
			c := u.unsent[0]
			if u.unsent[0] = nil; c.over {
				continue
			}
			u.d.stamp(c)
			fc := frameCall{N: c.number, Action: c.action, Age: c.age}
			for _, it := range c.items {
				fc.Specs, bytes = append(fc.Specs, it.whole()), bytes+len(it.raw)
			}
			f.Calls, bytes = append(f.Calls, fc), bytes+64+len(c.Wait+c.Lookup+c.Cancel+c.Forget)
		}
	}
	// A stream starts empty, so that no call counts as sent while there is no leader.
	if ping || len(f.Calls)+len(f.Drop) > 0 || u.sent == 0 && len(u.unsent) > 0 {
		u.sent++
		_ = u.d.session.MessageInstance(framework.LeadingInstance, encode(nil, &f)) // a loss is noticed by the next ping
	}
	if len(u.d.calls) > 0 && !u.pinging {
		u.pinging = true
		u.d.after(pingEvery, func() {
			if u.pinging = false; u.d.queue == nil && len(u.d.calls) > 0 {
				u.send(true)
			}
		})
	}
}

func (u *uplink) receive(f *frame) {
	switch {
	case f.Stream != u.stream, !f.Reset && f.Seq <= u.received:
		return
	case f.Reset, f.Seq != u.received+1:
		u.restart()
		return
	}
	u.received, u.acked = f.Seq, f.Ack
	for i := range f.Replies {
		if r := &f.Replies[i]; u.d.calls[r.N] != nil {
			u.d.answer(u.d.calls[r.N], r.Result, r.err())
		}
	}
	u.send(false)
}

// A peer is the leader's end of a stream.
type peer struct {
	stream         uint64
	received, sent uint64
	calls          map[uint64]*call
	replies        []frameReply
	silent         int // sweeps since its last frame
}

func (q *queue) receive(from framework.Instance, f *frame) {
	p := q.peers[from]
	if f.Seq == 1 && (p == nil || f.Stream > p.stream) {
		q.dropPeers(func(other *peer) bool { return other == p })
		p = &peer{stream: f.Stream, calls: map[uint64]*call{}}
		q.peers[from] = p
	}
	if p != nil && f.Stream == p.stream && f.Seq <= p.received {
		return
	}
	if p == nil || f.Stream != p.stream || f.Seq != p.received+1 {
		_ = q.session.MessageInstance(from, encode(nil, &frame{Stream: f.Stream, Reset: true}))
		return
	}
	p.received, p.silent = f.Seq, 0
	for _, fc := range f.Calls {
		if fc.err != nil {
			p.replies = append(p.replies, replyOf(fc.N, Result{}, fc.err))
			continue
		}
		n := fc.N
		p.calls[n] = fc.call
		fc.call.done = func(r Result, err error) {
			delete(p.calls, n)
			p.replies = append(p.replies, replyOf(n, r, err))
			q.replySoon()
		}
		q.serve(fc.call)
	}
	for _, n := range f.Drop {
		if c := p.calls[n]; c != nil {
			c.end()
			delete(p.calls, n)
		}
	}
	q.flush()
	q.reply(from, p)
}

// replySoon sends the replies of one commit together.
func (q *queue) replySoon() {
	if q.replying {
		return
	}
	q.replying = true
	q.after(0, func() {
		q.replying = false
		for _, to := range slices.Sorted(maps.Keys(q.peers)) {
			if p := q.peers[to]; len(p.replies) > 0 {
				q.reply(to, p)
			}
		}
	})
}

// reply sends at least one frame, and all replies that wait.
func (q *queue) reply(to framework.Instance, p *peer) {
	for first := true; first || len(p.replies) > 0; first = false {
		n := 0
		for bytes := 0; n < len(p.replies) && bytes < frameBytes; n++ {
			r := &p.replies[n]
			bytes += 256 + len(r.Err) + len(r.Result.Data) + len(r.Result.Message)
			if len(r.Result.Members) > 0 {
				bytes = frameBytes
			}
		}
		p.sent++
		q.l.note("reply", q.session.MessageInstance(to, encode(nil, &frame{Stream: p.stream, Seq: p.sent, Ack: p.received, Replies: p.replies[:n]})))
		p.replies = p.replies[n:]
	}
	p.replies = nil
}

func (q *queue) dropPeers(drop func(*peer) bool) {
	for from, p := range q.peers {
		if drop(p) {
			for _, c := range p.calls {
				c.end()
			}
			delete(q.peers, from)
		}
	}
}
