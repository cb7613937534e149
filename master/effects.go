package master

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/runloop"
	"github.com/meros-project/meros/offer"
)

// perform carries out the core's effects on the loop's goroutine, and never blocks. It queues them
// first, so that each connection is flushed once and registry writes are proposed together.
func (ep *epoch) perform(effects []mastercore.Effect) error {
	if ep.recorder != nil {
		ep.recorder.Effects(effects)
	}

	ep.collectEffects(effects)
	ep.flushConnections()

	ep.propose.add(ep.writes)
	clear(ep.writes)
	ep.writes = ep.writes[:0]

	ep.runCallbacks()
	return nil
}

// collectEffects puts each effect into a queue: a connection's, or the writes, answers or notes.
func (ep *epoch) collectEffects(effects []mastercore.Effect) {
	ep.mu.Lock()
	defer ep.mu.Unlock()

	for _, effect := range effects {
		switch effect := effect.(type) {
		case mastercore.Send:
			ep.m.console.sent(effect) // for the console's list of recent statuses
			if c := ep.conns[effect.Conn]; c != nil {
				ep.observeSent(c, effect.Message)
				ep.queueMessage(c, effect.Message)
			}
		case mastercore.Close:
			if c := ep.conns[effect.Conn]; c != nil {
				c.closing = true
				ep.touch(c)
			}
		case mastercore.ServeRead: // a framework reads its store
			if c := ep.conns[effect.Conn]; c != nil {
				ep.serveRead(c, effect)
			}
		case mastercore.Propose: // a write to the replicated registry
			ep.writes = append(ep.writes, effect)
		case mastercore.Answer: // the outcome of an operator's call
			if done := ep.calls[effect.Token]; done != nil {
				delete(ep.calls, effect.Token)
				ep.answers = append(ep.answers, answered{done, effect.Refusal})
			}
		case mastercore.Resign:
			ep.log.Error("resigning", "why", effect.Refusal)
			ep.resign()
		case mastercore.Note: // an event for logs and metrics
			ep.notes = append(ep.notes, effect)
		default:
			panic(fmt.Sprintf("master: effect %T is not known", effect))
		}
	}
}

// queueMessage completes a message with what only the shell knows, and queues it on a connection.
func (ep *epoch) queueMessage(c *conn, msg message.Message) {
	msg = ep.m.access.tenants.withhold(ep, c, msg) // removes offers that a tenant cannot use
	if msg == nil {
		return
	}

	msg = withDate(msg)            // in a ping, for the slave to check its clock
	msg = ep.m.withMasters(c, msg) // for the slave to find the next leader
	c.send(ep.envelope(msg))
	ep.touch(c)
}

// touch lists a connection for flushConnections, once.
func (ep *epoch) touch(c *conn) {
	if !c.touched {
		c.touched = true
		ep.touched = append(ep.touched, c)
	}
}

// flushConnections writes the queued messages, and closes the connections that the core has ended.
func (ep *epoch) flushConnections() {
	for _, c := range ep.touched {
		c.flush(ep.log)
		ep.queueResends(c) // of the statuses that were dropped because the peer reads too slowly
		ep.checkBacklog(c) // tells the core if the peer is far behind
		if c.closing {
			c.close()
		}
		c.touched = false
	}
	clear(ep.touched)
	ep.touched = ep.touched[:0]
}

// runCallbacks answers operators and logs events. Both call other code, so no lock may be held.
func (ep *epoch) runCallbacks() {
	if len(ep.answers) > 0 {
		ep.expireView() // the operator's next query must show the change
	}
	for _, answer := range ep.answers {
		if answer.refusal == nil { // as an error, a nil pointer would not be nil
			answer.done(nil)
		} else {
			answer.done(answer.refusal)
		}
	}
	clear(ep.answers)
	ep.answers = ep.answers[:0]

	for _, note := range ep.notes {
		ep.logEvent(note)
	}
	clear(ep.notes)
	ep.notes = ep.notes[:0]
}

// answered is an operator's call whose outcome is known.
type answered struct {
	done    func(error)
	refusal *offer.Refusal
}

// observeSent shows an outgoing message to the parts of the shell that follow the core's decisions.
func (ep *epoch) observeSent(c *conn, msg message.Message) {
	switch msg.(type) {
	case *message.SlaveRegistered, *message.Subscribed:
		ep.expireView() // the next query must show the new peer
	}
	ep.refusals.observe(c, msg)                           // lists the nodes that are refused
	ep.noteSlaveHolder(c, msg)                            // remembers each slave's certificate
	ep.m.problems.launches.observe(c.peer.id.Load(), msg) // lists the launches that are refused
}

// betweenBatches runs each time that the loop has emptied its inbox. It serves the queries that
// need the core itself, and proposes the queued registry writes unless more events have arrived.
func (ep *epoch) betweenBatches() {
	ep.answerExplainRequest()
	ep.answerSurveyRequest()
	ep.answerHoldRequest()
	for _, note := range ep.m.problems.launches.takeEvents() {
		ep.logEvent(note)
	}
	ep.reportIdle() // to a master that waits to stop

	if !ep.propose.ready() {
		return
	}
	// A client that has just heard of its commit may have another write that can share the entry.
	runtime.Gosched()
	if ep.loop.Waiting() == 0 {
		ep.propose.flush()
	}
}

// resignTimeout bounds how long a resigning master looks for a successor.
const resignTimeout = 10 * time.Second

// resign gives up leadership in the background. The loop runs until the Term ends.
func (ep *epoch) resign() {
	ep.m.wg.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), resignTimeout)
		defer cancel()
		if err := ep.term.Resign(ctx); err != nil {
			ep.log.Error("resigning failed", "err", err)
		}
	})
}

// logEvent passes an event to the recent events, the metrics, the log and the host's hook.
func (ep *epoch) logEvent(n mastercore.Note) {
	ep.m.events.add(n)
	ep.m.instruments.events.Add(n.Event)
	if ep.log.Enabled(context.Background(), slog.LevelInfo) {
		ep.log.Info(n.Event, runloop.Fields("slave", string(n.Slave), "framework", string(n.Framework), "task", string(n.Task),
			"reason", n.Reason.String(), "text", n.Text)...)
	}
	if f := ep.m.cfg.Hooks.Note; f != nil {
		f(Note{Event: n.Event, Slave: n.Slave, Framework: n.Framework, Task: n.Task, Reason: n.Reason, Text: n.Text})
	}
}
