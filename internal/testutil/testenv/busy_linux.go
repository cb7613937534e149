package testenv

import (
	"errors"
	"os/exec"
	"sync"
	"syscall"
	"testing"
)

// RunsAtOnce fails if a program that write has just written is busy. It calls write many times while
// other goroutines fork, as those of a slave do. The program is any text without a #! line.
func RunsAtOnce(t testing.TB, write func() (program string)) {
	t.Helper()
	const forkers, rounds = 4, 100
	var forking sync.WaitGroup
	defer forking.Wait()
	done := make(chan struct{})
	defer close(done)
	for range forkers {
		forking.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
					if err := exec.Command("true").Run(); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
	}

	for round := range rounds {
		err := exec.Command(write()).Run()
		if errors.Is(err, syscall.EACCES) {
			t.Skip("the temporary directory is mounted with noexec")
		}
		if !errors.Is(err, syscall.ENOEXEC) { // the kernel reads a program only if it is not busy
			t.Fatalf("round %d: %v", round, err)
		}
	}
}
