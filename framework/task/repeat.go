package task

import (
	"errors"
	"time"

	"github.com/meros-project/meros/framework/launcher"
)

// timeLimits are the options that a second With keeps since release 15.
type timeLimits struct{ timeout, deadline, heartbeat time.Duration }

func (o Options) timeLimits() timeLimits {
	return timeLimits{max(o.Timeout, 0), max(o.Deadline, 0), max(o.Heartbeat, 0)}
}

// sendOrRepeat submits a call. If its ID is in use, it may be the repeat of a call to which release 14
// gave only the limits of the last With, so it is sent again with those.
//
// Release 14 reads a repeat as other content if its limits differ. Later leaders allow for that.
func (f *Function[In, Out]) sendOrRepeat(t launcher.Task, send func(launcher.Task) error) error {
	err := send(t)
	if !errors.Is(err, launcher.ErrIDReused) || f.lastLimits == f.options.timeLimits() {
		return err
	}

	t.Task.MaxCompletion = f.lastLimits.timeout
	t.Deadline = f.lastLimits.deadline
	t.Heartbeat = f.lastLimits.heartbeat
	return send(t)
}
