package marathon

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
)

// A leader that cannot reach some slaves hands over to a standby that can. Standbys poll the leader,
// which answers with one of its failing health checks, if it has any.

const (
	pollMessage    = "reach?"  // from a standby
	tryMessage     = "try "    // from the leader, before a Probe as JSON
	reachedMessage = "reached" // from a standby whose probe has reached the slave

	standbyPoll = 10 * time.Second
	// handoverPause keeps two instances that reach different slaves from taking turns all the time.
	handoverPause = 10 * time.Minute
)

// A handover is what an instance remembers of this exchange, across its sessions.
type handover struct {
	mu    sync.Mutex
	polls int       // that it has answered; each gets the next slave
	last  time.Time // when it last stepped down
}

var _ framework.InstanceReceiver = (*Marathon)(nil)

// Started implements framework.InstanceReceiver.
func (m *Marathon) Started(_ context.Context, s *framework.Session) {
	s.After(standbyPoll, func(ctx context.Context, s *framework.Session) error {
		if m.current() == nil {
			_ = s.MessageInstance(framework.LeadingInstance, []byte(pollMessage)) // it is repeated
			m.Started(ctx, s)
		}
		return nil
	})
}

// InstanceMessage implements framework.InstanceReceiver.
func (m *Marathon) InstanceMessage(_ context.Context, s *framework.Session, from framework.Instance, data []byte) {
	if r := m.leading(); r != nil {
		m.handover.answerStandby(r, from, string(data))
		return
	}
	var probe Probe
	if text, is := bytes.CutPrefix(data, []byte(tryMessage)); is && json.Unmarshal(text, &probe) == nil {
		m.cfg.Probe(probe, func(result Probed) {
			if !result.Unreached {
				_ = s.MessageInstance(framework.LeadingInstance, []byte(reachedMessage))
			}
		})
	}
}

func (h *handover) answerStandby(r *reign, from framework.Instance, message string) {
	var probes []Probe
	r.view(func(c *marathoncore.Core) { probes = c.CutOffProbes() })
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(probes) == 0 || r.session.Now().Sub(h.last).Abs() < handoverPause {
		return
	}
	switch message {
	case pollMessage:
		h.polls++
		text, _ := json.Marshal(probes[h.polls%len(probes)]) // strings and numbers
		_ = r.session.MessageInstance(from, append([]byte(tryMessage), text...))
	case reachedMessage:
		h.last = r.session.Now()
		r.term.Yield("a standby reaches a slave that this instance's health checks cannot")
	}
}
