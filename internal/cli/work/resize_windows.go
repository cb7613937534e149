package work

import "time"

// watchResize returns a channel that is ready whenever the terminal's size may have changed.
// Windows has no signal for it, so the size is polled.
func watchResize() (changed <-chan time.Time, stop func()) {
	ticker := time.NewTicker(500 * time.Millisecond)
	return ticker.C, ticker.Stop
}
