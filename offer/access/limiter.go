package access

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/offer"
)

// maxBuckets bounds the callers whose rates are remembered. Any more share one bucket.
const maxBuckets = 65_536

// A limiter holds one token bucket per caller, as the time at which the bucket is full again.
type limiter struct {
	mu    sync.Mutex
	full  map[string]time.Time
	swept time.Time
}

// take removes n tokens, and returns how long the caller has to wait for them. Unless it is going to
// wait, nothing is removed then.
func (l *limiter) take(key string, limit Limit, now time.Time, n int, waits bool) time.Duration {
	each := time.Duration(float64(time.Second) / limit.Rate)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full == nil {
		l.full = map[string]time.Time{}
	}
	if now.Sub(l.swept) > 10*time.Second {
		maps.DeleteFunc(l.full, func(_ string, at time.Time) bool { return at.Before(now) })
		l.swept = now
	}
	if _, known := l.full[key]; !known && len(l.full) >= maxBuckets {
		key = ""
	}
	debt := max(l.full[key].Sub(now), 0) + time.Duration(n)*each
	wait := max(debt-time.Duration(max(limit.Burst, 1))*each, 0)
	if wait == 0 || waits {
		l.full[key] = now.Add(debt)
	}
	return wait
}

// Delay counts n messages of a connection against the rate limit of its principal, and returns how long
// to wait before acting on them. From is the caller's network address.
func (c *Checker) Delay(p Principal, from string, n int) time.Duration {
	return c.delay(p, from, n, true)
}

func (c *Checker) delay(p Principal, from string, n int, waits bool) time.Duration {
	limits, ok := c.Authorizer.(interface{ LimitOf(Principal) (Limit, bool) })
	if !ok {
		return 0
	}
	limit, ok := limits.LimitOf(p)
	if !ok || limit.Rate <= 0 {
		return 0
	}
	key := "name " + p.Name
	if p.Name == "" {
		host, _, _ := net.SplitHostPort(from)
		key = "from " + host + " " + p.User + " " + strings.Join(p.Groups, " ")
	}
	// A changed limit starts with a full bucket, so that raising it helps at once.
	return c.limiter.take(key+" "+strconv.FormatFloat(limit.Rate, 'g', -1, 64), limit, time.Now(), n, waits)
}

// limited answers a request that is over its caller's rate limit.
func (c *Checker) limited(w http.ResponseWriter, r *http.Request, p Principal) bool {
	wait := c.delay(p, r.RemoteAddr, 1, false)
	if wait > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(wait/time.Second)+1))
		writeError(w, http.StatusTooManyRequests, offer.ReasonLimitReached, fmt.Errorf("%s is over the rate limit of the access policy", p))
	}
	return wait > 0
}
