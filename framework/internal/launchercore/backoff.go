package launchercore

import (
	"fmt"
	"hash/fnv"
	"math"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
)

// A backoff is the retry delay that the units of one key share.
type backoff struct {
	key     string
	delay   time.Duration // of the last failure; zero before the first
	until   time.Time
	expires time.Time // when it is forgotten
	evicted *history  // of the key's only unit, while that is Evicted; see saveRefusals
}

// lessBackoff orders backoffs by their expiry.
func lessBackoff(a, b *backoff) bool {
	if !a.expires.Equal(b.expires) {
		return a.expires.Before(b.expires)
	}
	return strings.Compare(a.key, b.key) < 0
}

// backoffKey returns the key of the unit's backoff. A unit without Task.Backoff gets one that no
// user can name.
func (u *unit) backoffKey() string {
	if u.backoff == "" {
		return "\x00" + u.id
	}
	return u.backoff
}

// extendBackoff lengthens the unit's delay after a failure, and returns its end.
func (c *Core) extendBackoff(u *unit) time.Time {
	key, r := u.backoffKey(), &u.retry
	b := c.backoffs[key]
	if b == nil {
		b = &backoff{key: key}
		c.backoffs[key] = b
	} else {
		c.backoffExpiry.Delete(b)
	}
	if b.delay == 0 {
		b.delay = r.First
	} else if next := float64(b.delay) * r.Factor; next < math.MaxInt64/2 {
		b.delay = time.Duration(next)
	}
	b.delay = min(max(b.delay, u.stepDelay()), r.Max)
	b.until = c.now.Add(u.spread(b.delay))
	b.expires = b.until.Add(r.Max)
	c.backoffExpiry.Set(b)
	return b.until
}

// backOffAfterFailure returns when the unit may start again. The end of a service that has run for long is
// no failed start, so it does not lengthen the delay.
func (c *Core) backOffAfterFailure(u *unit) time.Time {
	if !c.servedLong(u) {
		return c.extendBackoff(u)
	}

	until := c.now.Add(u.retry.First)
	if shared := c.backoffUntil(u); shared.After(until) {
		return shared
	}
	return until
}

// servedLong reports whether the unit is a service, and its attempt has lasted for recovery.LongRun.
func (c *Core) servedLong(u *unit) bool {
	endless := false
	for _, m := range u.members {
		started := m.ran && !m.at.Launched.IsZero()
		if !started || c.now.Sub(m.at.Launched) < recovery.LongRun {
			return false
		}
		endless = endless || m.task.Task.Endless
	}
	return endless
}

// stepDelay returns the delay that follows from the failures of a part of a workflow, or 0 for any other
// unit. Its queue stores the failures, so a takeover does not begin at Retry.First again.
func (u *unit) stepDelay() time.Duration {
	if u.workflow == 0 || u.backoff != "" || u.failures == 0 {
		return 0
	}
	delay := float64(u.retry.First) * math.Pow(u.retry.Factor, float64(u.failures-1))
	return time.Duration(min(delay, float64(u.retry.Max)))
}

// spread adds a jitter of up to a tenth to the delay of a queue's job, so that jobs that have failed together
// do not return together. Near Retry.Max it subtracts the jitter.
func (u *unit) spread(delay time.Duration) time.Duration {
	const steps = 1000
	if !u.gated || u.backoff != "" {
		return delay
	}
	h := fnv.New32a()
	fmt.Fprint(h, u.attempt, " ", u.id)
	tenth := delay / 10
	jitter := tenth / steps * time.Duration(h.Sum32()%steps)
	if delay+tenth > u.retry.Max {
		return delay - jitter
	}
	return delay + jitter
}

// backoffUntil returns the end of the unit's delay, or zero if it has none.
func (c *Core) backoffUntil(u *unit) time.Time {
	if len(c.backoffs) == 0 {
		return time.Time{}
	}
	if b := c.backoffs[u.backoffKey()]; b != nil && b.until.After(c.now) {
		return b.until
	}
	return time.Time{}
}

// expireBackoffs drops the delays that have not grown for Retry.Max.
func (c *Core) expireBackoffs() {
	for b, ok := c.backoffExpiry.Min(); ok && !b.expires.After(c.now); b, ok = c.backoffExpiry.Min() {
		c.backoffExpiry.Delete(b)
		delete(c.backoffs, b.key)
	}
}
