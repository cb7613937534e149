package chronos

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/chronos/core"
)

// A Notice notifies a job's owners that it failed after all retries, was disabled or was deleted.
type Notice struct {
	Subject, Message string
	To               []string // the owners' addresses
	Job              Job
}

// A Notifier delivers notices. Notify may block. It is called for one notice at a time, and its
// error is logged. Mail, Slack and Webhook implement it.
type Notifier interface {
	Notify(ctx context.Context, n Notice) error
}

// maxNotices is how many notices wait at most; those that come then are logged and lost.
const maxNotices = 1000

// A notifier takes notices off the core's hands.
type notifier struct {
	to    []Notifier
	queue chan Notice
	log   *slog.Logger
}

func newNotifier(to []Notifier, log *slog.Logger) *notifier {
	return &notifier{to: to, queue: make(chan Notice, maxNotices), log: log}
}

func (n *notifier) add(notice Notice) {
	if len(n.to) == 0 {
		return
	}
	select {
	case n.queue <- notice:
	default:
		n.log.Warn("dropping a notification: too many are waiting", "subject", notice.Subject)
	}
}

func (n *notifier) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case notice := <-n.queue:
			for _, to := range n.to {
				n.send(ctx, to, notice)
			}
		}
	}
}

func (n *notifier) send(ctx context.Context, to Notifier, notice Notice) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := to.Notify(ctx, notice); err != nil {
		n.log.Warn("failed to send a notification", "subject", notice.Subject, "err", err)
	}
}

func (c *Chronos) notify(e core.Notify) {
	j := show(&e.View)
	subject := fmt.Sprintf("[Chronos] job '%s' failed!", j.Name)
	switch e.Kind {
	case core.NoticeDisabled:
		subject = fmt.Sprintf("[Chronos] job '%s' disabled", j.Name)
	case core.NoticeDeleted:
		subject = fmt.Sprintf("[Chronos] Your job '%s' was deleted!", j.Name)
	}
	if c.cfg.Cluster != "" {
		subject = "[" + c.cfg.Cluster + "] " + subject
	}
	c.log.Info(subject, "why", e.Text)
	n := Notice{Subject: subject, Message: fmt.Sprintf("Job %s: %s.", j.Name, e.Text), Job: j}
	for _, to := range strings.Split(j.Owner, ",") {
		if to = strings.TrimSpace(to); to != "" {
			n.To = append(n.To, to)
		}
	}
	c.tell.add(n)
}
