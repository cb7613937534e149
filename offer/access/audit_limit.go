package access

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// Each principal may write auditRate records a second, and auditBurst at once, for each action and
// result. A flood of one kind thus hides no record of another kind or of another principal.
const (
	auditRate  = 10
	auditBurst = 2000
	// repeatWindow is how long further reads of the same task by the same caller are not logged.
	repeatWindow = time.Minute
)

// An auditFilter keeps one caller from filling the audit log.
type auditFilter struct {
	limiter limiter

	mu      sync.Mutex
	reads   map[taskRead]time.Time
	swept   time.Time
	omitted map[string]int // by the limiter's key
}

type taskRead struct {
	caller, credential, request string
	object                      Object
}

// admit reports whether a record is to be written, and notes in it what has been left out.
func (f *auditFilter) admit(r *Record) bool {
	caller := r.Principal
	if caller == "" || slices.Contains(r.Groups, GroupSlave) { // all slaves share one name
		host, _, _ := net.SplitHostPort(r.From)
		caller += " " + host
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Action == ReadTask && r.Result == Allowed && f.repeats(taskRead{caller, r.Credential, r.Request, r.Object}, r.Time) {
		return false
	}
	key := caller + " " + string(r.Action) + " " + string(r.Result)
	if f.limiter.take(key, Limit{Rate: auditRate, Burst: auditBurst}, r.Time, 1, false) == 0 {
		r.Omitted = f.omitted[key]
		delete(f.omitted, key)
		return true
	}
	if f.omitted == nil {
		f.omitted = map[string]int{}
	}
	n, limited := f.omitted[key]
	switch {
	case limited:
		f.omitted[key] = n + 1
	case len(f.omitted) < maxBuckets:
		f.omitted[key], r.Limited = 0, true
	}
	return r.Limited
}

func (f *auditFilter) repeats(read taskRead, now time.Time) bool {
	if now.Sub(f.swept) > repeatWindow {
		maps.DeleteFunc(f.reads, func(_ taskRead, at time.Time) bool { return now.Sub(at) >= repeatWindow })
		f.swept = now
	}
	if at, ok := f.reads[read]; ok && now.Sub(at) < repeatWindow {
		return true
	}
	if f.reads == nil {
		f.reads = map[taskRead]time.Time{}
	}
	if len(f.reads) < maxBuckets {
		f.reads[read] = now
	}
	return false
}

func (c *Checker) write(r Record) {
	if c.filter.admit(&r) {
		c.Auditor.Audit(r)
	}
}

// Annotate adds a detail to the audit records of the change that an HTTP request is making, such as the
// ID of what it has created. Call it before the answer is written. The value must not be a secret.
func Annotate(ctx context.Context, key, value string) {
	c := callerOf(ctx)
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.held {
		r := &c.held[i]
		if r.Details == nil {
			r.Details = map[string]string{}
		}
		r.Details[key] = value
	}
}
