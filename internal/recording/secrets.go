package recording

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/mastercore"
	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
)

// hasSecrets reports whether an event carries an inline secret or a ticket for a stored one.
func hasSecrets(ev mastercore.Event) bool {
	received, _ := ev.(mastercore.Received)
	accept, ok := received.Message.(*message.Accept)
	if !ok {
		return false
	}
	for i := range accept.Operations {
		op := &accept.Operations[i]
		if op.Executor.HasInlineSecrets() {
			return true
		}
		for j := range op.Tasks {
			if t := &op.Tasks[j]; len(t.Secrets) > 0 || t.HasInlineSecrets() {
				return true
			}
		}
	}
	return false
}

// redact returns an event as a recording may hold it. The core decides the same for it.
func redact(ev mastercore.Event) mastercore.Event {
	if !hasSecrets(ev) {
		return ev
	}
	received := ev.(mastercore.Received)
	accept := *received.Message.(*message.Accept)
	accept.Operations = slices.Clone(accept.Operations)
	for i := range accept.Operations {
		op := &accept.Operations[i]
		op.Executor, op.Tasks = op.Executor.Redacted(), slices.Clone(op.Tasks)
		for j := range op.Tasks {
			op.Tasks[j] = redactTask(&op.Tasks[j])
		}
	}
	received.Message = &accept
	return received
}

func redactTask(t *offer.Task) offer.Task {
	out := *t.Redacted()
	out.Secrets = slices.Clone(out.Secrets)
	for i := range out.Secrets {
		out.Secrets[i].Ticket = ""
	}
	return out
}

func isSecretPart(ev mastercore.Event) bool {
	return hasSecrets(ev) && !ev.(mastercore.Received).Message.(*message.Accept).Last
}

// postponeCheckpoint reports whether the core may hold secrets just now, as it does between the parts
// of an accept. A framework that never completes its accepts delays a new file by a minute at most.
func (r *Recorder) postponeCheckpoint() bool {
	if r.postponed.IsZero() {
		r.postponed = r.now
	}
	if r.now.Sub(r.secretPart) < 5*time.Second && r.now.Sub(r.postponed) < time.Minute {
		return true
	}
	r.postponed = time.Time{}
	return false
}
