package mastercore

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// A proposal is a registry write in flight, with its continuation. Its effects are not visible to
// peers before the commit (L2).
type proposal struct {
	token    uint64
	commands []registry.Command
	then     continuation
	attempts int
	due      moment
}

// A continuation runs when its proposal commits. Its type must be listed in StateTypes.
type continuation interface {
	committed(c *Core, results []registry.Result)
}

func (c *Core) propose(then continuation, ops ...registry.Op) {
	c.proposeKeyed(registry.Key{}, then, ops...)
}

// proposeKeyed proposes ops under a key of the caller's, or under one of its own if that is zero.
func (c *Core) proposeKeyed(key registry.Key, then continuation, ops ...registry.Op) {
	c.nextToken++
	p := &proposal{token: c.nextToken, then: then, commands: make([]registry.Command, len(ops))}
	for i, op := range ops {
		k := key
		if k == (registry.Key{}) {
			binary.BigEndian.PutUint64(k[:8], c.cfg.Reign)
			binary.BigEndian.PutUint32(k[8:12], uint32(i))
			binary.BigEndian.PutUint32(k[12:], uint32(p.token))
			k[8] = byte(p.token >> 32)
		}
		p.commands[i] = registry.Command{Key: k, Op: op}
	}
	c.proposals[p.token] = p
	c.emit(Propose{p.token, p.commands})
}

// nonceKey derives an admission's idempotency key from the caller's nonce, so that retries at
// different leaders admit it once.
func nonceKey(kind byte, principal string, nonce offer.UUID) registry.Key {
	h := sha256.Sum256(append(append([]byte{kind}, nonce[:]...), principal...))
	return registry.Key(h[:16])
}

func (c *Core) committed(ev Committed) {
	p := c.proposals[ev.Token]
	if p == nil {
		return
	}
	if len(ev.Results) != len(p.commands) {
		c.resign(offer.Refuse(offer.ReasonInternal, "a commit's results do not match its commands"))
		return
	}
	if slices.ContainsFunc(ev.Results, func(r registry.Result) bool { return r.Err != nil && r.Err.Reason == offer.ReasonOldReign }) {
		c.resign(offer.Refuse(offer.ReasonOldReign, "another master leads"))
		return
	}
	delete(c.proposals, ev.Token)
	p.then.committed(c, ev.Results)
}

// notCommitted schedules a retry under the same keys, which is safe even if the first attempt
// committed. After MaxRetries the leader resigns.
func (c *Core) notCommitted(ev NotCommitted) {
	p := c.proposals[ev.Token]
	if p == nil {
		return
	}
	p.attempts++
	if p.attempts > c.cfg.MaxRetries {
		c.resign(offer.Refuse(offer.ReasonRegistryUnavailable, "the registry could not be written"))
		return
	}
	p.due = c.in(c.cfg.RetryDelay)
	c.timers.set(timerRetry, p.token, p.due)
}

func (c *Core) retry(token uint64) {
	if p := c.proposals[token]; p != nil && p.due != 0 {
		p.due = 0
		c.emit(Propose{p.token, p.commands})
	}
}

func (c *Core) resign(why *offer.Refusal) {
	if !c.done {
		c.done = true
		c.emit(Resign{why})
	}
}
