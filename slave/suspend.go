package slave

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

// A suspendWatch notices that the machine was suspended for longer than the master's ping limit.
// Launches that waited in the connection's buffers have then expired. The core cannot tell, because
// its monotonic clock stands still during a suspend.
type suspendWatch struct {
	boot  func() time.Duration // a clock that runs on during a suspend
	began time.Time
	ahead time.Duration // how far boot was ahead of the monotonic clock at the last check
	limit time.Duration // zero until the master names it
}

func newSuspendWatch(boot func() time.Duration) *suspendWatch {
	return &suspendWatch{boot: boot, began: time.Now(), ahead: boot()}
}

// check returns an error if messages that were just read must not be obeyed.
func (w *suspendWatch) check(envs []message.Envelope) error {
	for _, e := range envs {
		if m, ok := e.Message.(*message.SlaveRegistered); ok {
			w.limit = m.PingLimit
		}
	}
	before := w.ahead
	w.ahead = w.boot() - time.Since(w.began)
	if slept := w.ahead - before; w.limit > 0 && slept >= w.limit {
		return fmt.Errorf("slave: the machine was suspended for %v", slept.Round(time.Second))
	}
	return nil
}
