package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/meros-project/meros/offer"
)

// An Event is a decision of the leader, or a task's status. Fields that do not apply are empty.
type Event struct {
	Time      time.Time         `json:"time"`
	Event     string            `json:"event"` // a stable name such as "slave admitted", or "task status"
	Slave     offer.SlaveID     `json:"slave_id,omitempty"`
	Framework offer.FrameworkID `json:"framework_id,omitempty"`
	Task      offer.TaskID      `json:"task_id,omitempty"`
	TaskName  string            `json:"task_name,omitempty"`
	State     string            `json:"state,omitempty"` // of a "task status", such as TASK_RUNNING
	Reason    string            `json:"reason,omitempty"`
	Text      string            `json:"text,omitempty"`
}

// MaxEvents is the most recent events that one call can ask for.
const MaxEvents = 10_000

// Events returns up to limit recent events, oldest first. They are drawn from the leader's last
// 1,000 decisions and from the last status of each task that it remembers.
func (c *Client) Events(ctx context.Context, limit int) ([]Event, error) {
	var answer struct{ Events []Event }
	err := c.Do(ctx, http.MethodGet, "/events?limit="+strconv.Itoa(limit), nil, &answer)
	return answer.Events, err
}

// FollowEvents calls handle with up to recent past events and then with each new one, until ctx
// ends, handle returns an error or the cluster rejects the request. Once connected, it reconnects
// for as long as it takes to elect a new leader.
//
// Events are for watching, not for bookkeeping: a task state that lasts less than half a second may
// be skipped, and around a failover events may be repeated or missed.
func (c *Client) FollowEvents(ctx context.Context, recent int, handle func(Event) error) error {
	query := url.Values{"follow": {"true"}, "limit": {strconv.Itoa(recent)}}
	for {
		var stopped error
		err := c.Stream(ctx, http.MethodGet, "/events?"+query.Encode(), nil, func(r io.Reader) error {
			for lines := json.NewDecoder(r); stopped == nil; {
				var e Event
				if err := lines.Decode(&e); err != nil {
					return err
				}
				if e.Event == "heartbeat" {
					query.Set("since", e.Time.Format(time.RFC3339Nano))
					query.Set("limit", strconv.Itoa(MaxEvents))
				} else {
					stopped = handle(e)
				}
			}
			return stopped
		})
		switch {
		case stopped != nil:
			return stopped
		case ctx.Err() != nil:
			return ctx.Err()
		case !query.Has("since"), errors.As(err, new(*Error)):
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryPause):
		}
	}
}
