package transport

import (
	"context"
	"log/slog"
	"regexp"
	"time"
)

const (
	complainAfter = 3 * time.Second  // what is over by then was a change of leaders
	complainNews  = 10 * time.Second // between two reasons
	complainAgain = time.Minute      // for the same one
)

// A Complaint warns of what goes on failing: once it has for 3 s, again when the reason is another one, and each minute. The rest is for debugging. The
// zero value is ready. It is not safe for concurrent use.
type Complaint struct {
	began, said time.Time
	reason      string
}

// ownPort is the end of a connection that differs with each try.
var ownPort = regexp.MustCompile(`\S+->`)

// Failed takes in a failure and what else there is to say of it, as pairs.
func (c *Complaint) Failed(log *slog.Logger, what, reason string, more ...any) {
	now := time.Now()
	if c.began.IsZero() {
		c.began = now
	}
	reason = ownPort.ReplaceAllString(reason, "")
	level, since := slog.LevelDebug, now.Sub(c.said)
	if now.Sub(c.began) >= complainAfter && (since >= complainAgain || reason != c.reason && since >= complainNews) {
		level, c.said, c.reason = slog.LevelWarn, now, reason
	}
	log.Log(context.Background(), level, what, append(more, "err", reason)...)
}

// Over says that it works again.
func (c *Complaint) Over() { c.began = time.Time{} }
