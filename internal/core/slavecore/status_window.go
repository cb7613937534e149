package slavecore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

const (
	// statusWindowBytes bounds a framework's large updates that are sent and not acknowledged.
	statusWindowBytes = 2 << 20
	// windowStall is how long a full window may go without an acknowledgement before it is emptied.
	// A framework may hold its updates, and the master must still learn which tasks have ended.
	windowStall = time.Second
)

// A statusWindow is the flow control of one framework's updates. It keeps a burst of results from
// piling up ahead of pongs and lease renewals, or in the master's queue to the framework.
type statusWindow struct {
	inFlight map[*task]int // the weight of each task's head; never ranged over
	bytes    int
	waiting  []*task // in order; those without awaitsWindow have left
	advanced bool    // since the timer last fired
}

// sendWithinWindow sends the head of a task's stream, or lines it up until there is room.
func (c *Core) sendWithinWindow(t *task) {
	w, weight := &t.fw.window, message.StatusWeight(&t.stream.head().value.Status)
	switch {
	case t.awaitsWindow:
	case weight == 0 || w.inFlight[t] > 0:
		c.sendHead(t)
	case t.lease != nil: // its lease is not renewed after its end, so the master would soon report it as gone
		c.sendHead(t)
	case w.bytes < statusWindowBytes:
		if w.inFlight == nil {
			w.inFlight = map[*task]int{}
		}
		w.inFlight[t] = weight
		w.bytes += weight
		c.sendHead(t)
	default:
		t.awaitsWindow = true
		w.waiting = append(w.waiting, t)
		c.watchWindows()
	}
}

// leaveWindow follows the acknowledgement of a task's head.
func (c *Core) leaveWindow(t *task) {
	w := &t.fw.window
	t.awaitsWindow = false
	if weight := w.inFlight[t]; weight > 0 {
		delete(w.inFlight, t)
		w.bytes -= weight
		w.advanced = true
		c.fillWindow(w)
	}
}

func (c *Core) fillWindow(w *statusWindow) {
	for c.registration.registered && len(w.waiting) > 0 && w.bytes < statusWindowBytes {
		t := w.waiting[0]
		w.waiting[0] = nil
		w.waiting = w.waiting[1:]
		if t.awaitsWindow && !t.gone {
			t.awaitsWindow = false
			c.sendWithinWindow(t)
		}
	}
}

func (c *Core) watchWindows() {
	if t := &c.registration.window; !t.armed() {
		t.kind = timerWindow
		c.timers.arm(t, c.now.Add(windowStall))
	}
}

// reopenStalledWindows runs every windowStall while updates wait.
func (c *Core) reopenStalledWindows() {
	for f := range c.frameworks.all {
		w := &f.window
		if len(w.waiting) == 0 {
			continue
		}
		if !w.advanced {
			w.inFlight, w.bytes = nil, 0
			c.fillWindow(w)
		}
		w.advanced = false
		c.watchWindows()
	}
}

// reset follows a registration, after which every head is sent again.
func (w *statusWindow) reset() {
	for _, t := range w.waiting {
		t.awaitsWindow = false
	}
	*w = statusWindow{}
}
