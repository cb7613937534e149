// Package goexit notices when the host program's code ends a goroutine of the library with
// runtime.Goexit, as t.Fatal does. Whoever waits for that goroutine's work would otherwise hang.
package goexit

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
)

// Notify calls f. If f exits the goroutine, exited gets an error with the stack, which names the
// callback. A panic passes untouched.
func Notify(f func(), exited func(error)) {
	returned := false
	defer func() {
		if !returned && exiting() {
			exited(fmt.Errorf("a callback called runtime.Goexit, as t.Fatal does, instead of returning\n\n%s", debug.Stack()))
		}
	}()
	f()
	returned = true
}

// exiting reports whether its caller, a deferred function, is run by Goexit and not by a panic.
// Recover could tell too, but would end the panic.
func exiting() bool {
	var caller [1]uintptr
	frame, _ := runtime.CallersFrames(caller[:runtime.Callers(3, caller[:])]).Next()
	return frame.Function == "runtime.Goexit"
}

// Call runs f on another goroutine, and returns its error or that of Notify. A panic goes on in the
// caller's goroutine, with the first stack added to its value.
func Call(f func() error) (err error) {
	panicked := make(chan string, 1)
	go func() {
		defer close(panicked)
		defer func() {
			if p := recover(); p != nil {
				panicked <- fmt.Sprintf("%v\n\n%s", p, debug.Stack())
			}
		}()
		Notify(func() { err = f() }, func(exit error) { err = exit })
	}()

	if p, ok := <-panicked; ok {
		panic(p)
	}
	return err
}

// A Group is a sync.WaitGroup whose goroutines may run the host's code.
type Group struct {
	sync.WaitGroup
	// Exited, if not nil, gets the error of Notify. Set it before the first Go.
	Exited func(error)
}

// Go runs f on a goroutine of the group.
func (g *Group) Go(f func()) {
	if g.Exited == nil {
		g.WaitGroup.Go(f)
		return
	}
	g.WaitGroup.Go(func() { Notify(f, g.Exited) })
}
