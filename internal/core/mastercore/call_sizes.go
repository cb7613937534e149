package mastercore

import (
	"bytes"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

const (
	// smallCallBytes is the input up to which even the 10,000 tasks of a full accept fit the queue of
	// a release 4 launcher.
	smallCallBytes = 4 << 10
	// largeCallMemory is how long after a larger input more of them are expected.
	largeCallMemory = 10 * time.Minute
)

// callSizes predicts whether a framework's next function calls are large. The planner's window for
// launchers of release 4 would slow small ones for nothing. A wrong guess costs a reconnection, and a
// new connection begins with the window.
type callSizes struct {
	launched   bool
	largeUntil moment
}

func (c *Core) needsCallWindow(f *framework) bool {
	cn := c.conns[f.conn]
	if cn == nil || cn.windowed {
		return false
	}
	return !cn.calls.launched || c.tick < cn.calls.largeUntil
}

// observeCallSizes also looks at stored values, since a durable launcher stores a call before it
// declares its demand.
func (c *Core) observeCallSizes(cn *conn, m message.Message) {
	if cn.windowed {
		return
	}
	largest := 0
	switch m := m.(type) {
	case *message.Accept:
		for i := range m.Operations {
			tasks := m.Operations[i].Tasks
			for j := range tasks {
				cn.calls.launched = true
				largest = max(largest, len(tasks[j].Data))
			}
		}
	case *message.CommitStore:
		for _, changes := range m.Commits {
			for i := range changes {
				value := bytes.TrimLeft(changes[i].Value, "\x00") // a launcher reserves room with zeros
				largest = max(largest, len(value))
			}
		}
	}
	if largest > smallCallBytes {
		cn.calls.largeUntil = c.in(largeCallMemory)
	}
}
