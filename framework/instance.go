package framework

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// An Instance names another instance of a framework with Config.StandBy. The number of a stand-by
// instance is valid until it or the leading instance connects again.
type Instance uint64

// LeadingInstance is the instance that is subscribed.
const LeadingInstance Instance = 0

// MaxInstanceMessage is the most bytes that [Session.MessageInstance] sends at once.
const MaxInstanceMessage = 3 << 20

// The limit is a literal for go doc. This compiles only while it equals its source.
const _ = uint(MaxInstanceMessage-message.MaxRelayBytes) + uint(message.MaxRelayBytes-MaxInstanceMessage)

// An InstanceReceiver is a Scheduler whose instances talk to each other through the leading master.
// Its methods are handlers. They are called only with Config.StandBy, also while standing by.
type InstanceReceiver interface {
	// Started is called once when the session starts to run, whether it will lead or stand by.
	Started(ctx context.Context, s *Session)
	// InstanceMessage delivers what another instance has passed to Session.MessageInstance.
	InstanceMessage(ctx context.Context, s *Session, from Instance, data []byte)
}

// MessageInstance sends bytes from a stand-by instance to LeadingInstance, or from the leading
// instance to one that has written to it. Delivery is best effort: the message is dropped while
// either side is not connected.
func (s *Session) MessageInstance(to Instance, data []byte) error {
	if len(data) > MaxInstanceMessage {
		return s.invalid(offer.Refuse(offer.ReasonTooLarge,
			fmt.Sprintf("message to an instance: data has %d bytes (allowed: at most %d)", len(data), MaxInstanceMessage)))
	}
	return s.call(&message.Relay{Instance: uint64(to), Data: plain.Clone(data)})
}

func (s *Session) announceStart() {
	if u, is := s.scheduler.(InstanceReceiver); is && s.cfg.StandBy {
		s.After(0, func(ctx context.Context, s *Session) error {
			u.Started(ctx, s)
			return nil
		})
	}
}
