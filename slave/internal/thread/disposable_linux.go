package thread

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// Disposable calls f on a thread that ends afterwards. It avoids the main thread, which
// would not end, and whose namespaces others take for those of the process.
func Disposable(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		if unix.Gettid() != unix.Getpid() {
			f()
			return
		}
		Disposable(f)
		runtime.UnlockOSThread()
	}()
	<-done
}
