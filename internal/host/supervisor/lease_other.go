//go:build unix && !linux

package supervisor

import (
	"sync/atomic"
	"time"
)

// A bootTimer polls, because this system's timers may stand still while the machine sleeps.
type bootTimer struct{ closed atomic.Bool }

func newBootTimer() (*bootTimer, error) { return &bootTimer{}, nil }

func (*bootTimer) set(time.Duration) error { return nil }

// wait returns after a moment. It returns false once the timer is closed.
func (t *bootTimer) wait() bool {
	time.Sleep(100 * time.Millisecond)
	return !t.closed.Load()
}

func (t *bootTimer) close() { t.closed.Store(true) }
