package testenv

import (
	"errors"
	"runtime"
	"syscall"
	"testing"
)

// OnEndingThread calls f on a thread of its own, and returns once that thread has ended. Go ends a
// thread in this way whenever a goroutine returns while locked to it.
func OnEndingThread(t testing.TB, f func()) {
	t.Helper()
	thread := make(chan int)
	go offMainThread(func() {
		f()
		thread <- syscall.Gettid()
	})
	id := <-thread
	Eventually(t, "the end of the thread", func() bool {
		return errors.Is(syscall.Tgkill(syscall.Getpid(), id, 0), syscall.ESRCH)
	})
}

// offMainThread calls f on a thread that stays locked. The main thread would not end.
func offMainThread(f func()) {
	runtime.LockOSThread()
	if syscall.Gettid() != syscall.Getpid() {
		f()
		return
	}

	defer runtime.UnlockOSThread()
	done := make(chan struct{})
	go func() {
		defer close(done)
		offMainThread(f)
	}()
	<-done
}
