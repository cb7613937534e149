package review

import (
	"context"
	"log/slog"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
)

// A mode is what the masters last said about the cluster.
type mode uint8

const (
	unknown  mode = iota
	open          // no policy is enforced
	enforced      // a policy or an Authorizer decides
	refused       // this server may not ask, which takes a policy or an Authorizer too
)

// A Marker stores across restarts whether the cluster is open.
type Marker interface {
	IsSet() bool
	Set(open bool)
}

// Adjust changes the configuration. Call it before the client's first use.
func (c *Client) Adjust(change func(*Config)) { change(&c.cfg) }

// Refresh learns whether the cluster has a policy. Call it after reaching a master: a server with
// certificates that has never learned it refuses its callers while no master answers.
func (c *Client) Refresh(ctx context.Context) {
	_, _ = c.lookUp(ctx, Question{})
}

// SetEnforced is Refresh for a server to which the leader has said whether there is a policy.
func (c *Client) SetEnforced(isEnforced bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setMode(modeOf(isEnforced))
}

// WatchPolicy asks the masters every few seconds, so that an idle server without pings learns of
// the first policy. A server with certificates asks only while it is open. It returns when ctx ends.
func (c *Client) WatchPolicy(ctx context.Context, log *slog.Logger) {
	wasOpen := false
	for pause := time.Duration(0); retry.Sleep(ctx, pause); pause = fresh {
		c.mu.Lock()
		now := c.mode
		c.mu.Unlock()
		if wasOpen && now != open {
			log.Info("the cluster enforces an access policy now")
		}
		wasOpen = now == open

		if now == open || now != refused && !c.cfg.Certificates {
			c.Refresh(ctx)
		}
	}
}

func modeOf(isEnforced bool) mode {
	if isEnforced {
		return enforced
	}
	return open
}

// setMode requires mu.
func (c *Client) setMode(now mode) {
	if now == c.mode {
		return
	}
	clear(c.answers) // or an outage would bring back what was allowed before the policy
	c.mode = now
	if c.cfg.Marker != nil {
		c.cfg.Marker.Set(now == open && !c.cfg.Certificates)
	}
}

// noteRefusal records that a master has denied this server the right to ask.
func (c *Client) noteRefusal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mode != enforced {
		c.setMode(refused)
	}
}

// isOpenWithoutMasters reports whether a question gets the answer of a cluster without a policy while
// no master answers. It requires mu.
func (c *Client) isOpenWithoutMasters(ctx context.Context, q Question) bool {
	mount, mounted := ctx.Value(mountKey{c}).(Mount)
	switch {
	case c.mode == open:
		return true
	case c.cfg.Certificates:
		return false
	case c.cfg.OwnAuthorizer: // it needs no master, except to learn whose a token is
		return q.Authorization == ""
	case c.mode == enforced:
		return false
	case !mounted:
		return true
	case c.mode == refused:
		return false
	}
	return mount.IsScrape || c.cfg.Marker != nil && c.cfg.Marker.IsSet()
}
