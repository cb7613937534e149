package controller

import (
	"context"
	"encoding/json"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/offer"
)

// A relayed is the leader's message to an instance that stands by, whose own are a forwarded.
// Instances have the same principal, so the leader relies on their checks of callers.
type relayed struct {
	ID    string
	Reply controllercore.Reply
}

// A forwarded is a standby's request. From is nil in reads.
type forwarded struct {
	controllercore.Request
	From *announcement `json:",omitempty"`
}

// send has the leader's reply put into replies, until forget is called. Either may be lost.
func (in *instance) send(q controllercore.Request, replies chan<- controllercore.Reply) (forget func()) {
	in.waiting.Store(q.ID, replies)
	local := in.screenAndDo(q, func(reply controllercore.Reply) { offerReply(replies, reply) })
	if s := in.session.Load(); !local && s != nil {
		m := forwarded{Request: q}
		if q.Verb.Writes() { // a leader with an older build then yields instead of refusing a new field
			m.From = in.announcement()
		}
		text, err := json.Marshal(m)
		if err != nil || len(text) > framework.MaxInstanceMessage {
			offerReply(replies, controllercore.Reply{Err: offer.Refuse(offer.ReasonTooLarge, "controller: the request is too large")})
		} else {
			_ = s.MessageInstance(framework.LeadingInstance, text) // the caller repeats it
		}
	}
	return func() { in.waiting.Delete(q.ID) }
}

func offerReply(replies chan<- controllercore.Reply, reply controllercore.Reply) {
	select {
	case replies <- reply:
	default: // it has the reply to an earlier copy of the request
	}
}

// Started implements framework.InstanceReceiver.
func (in *instance) Started(_ context.Context, s *framework.Session) {
	in.session.Store(s)
	s.After(announceEvery, in.tick)
}

// InstanceMessage implements framework.InstanceReceiver.
func (in *instance) InstanceMessage(_ context.Context, s *framework.Session, from framework.Instance, data []byte) {
	var q forwarded
	var m relayed
	switch {
	case from != framework.LeadingInstance && json.Unmarshal(data, &q) == nil:
		if l := in.leading(); l != nil && q.From != nil {
			in.handover.hear(l, q.From)
		}
		if q.Verb == announce {
			return
		}
		in.screenAndDo(q.Request, func(reply controllercore.Reply) {
			text, _ := json.Marshal(relayed{q.ID, reply}) // its parts have been stored as JSON
			if len(text) > framework.MaxInstanceMessage {
				reply.Object.Tasks = nil
				text, _ = json.Marshal(relayed{q.ID, reply})
			}
			_ = s.MessageInstance(from, text) // the caller asks again
		})
	case from == framework.LeadingInstance && json.Unmarshal(data, &m) == nil:
		if replies, waits := in.waiting.Load(m.ID); waits {
			offerReply(replies.(chan<- controllercore.Reply), m.Reply)
		}
	default:
		in.log.Warn("dropping a message of another instance that does not decode")
	}
}
