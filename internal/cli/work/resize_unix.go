//go:build unix

package work

import (
	"os"
	"os/signal"
	"syscall"
)

// watchResize returns a channel that is ready whenever the terminal's size may have changed.
func watchResize() (changed <-chan os.Signal, stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGWINCH)
	return signals, func() { signal.Stop(signals) }
}
