package harness

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	clustersPerCore = 3 // a cluster mostly waits
	// maxSlotWait keeps a stopped test or a long soak from blocking other tests.
	maxSlotWait = 2 * time.Minute
)

var (
	slotPrefix = filepath.Join(parentDir, "meros-test-slot-")
	began      = time.Now()
	admitted   sync.Map // the names of the running tests that have called Admit
)

// Limit returns how many tests may run clusters at once on this machine. $TEST_CLUSTERS overrides it.
func Limit() int {
	if n, _ := strconv.Atoi(os.Getenv("TEST_CLUSTERS")); n > 0 {
		return n
	}
	return clustersPerCore * runtime.NumCPU()
}

// Admit waits for one of the machine's Limit slots, and holds it until the test ends. A test's further
// clusters and its subtests share the slot. Call it after t.Parallel. A test that gets no slot in time
// runs without one.
func Admit(t *testing.T) {
	for name := t.Name(); name != "."; name = filepath.Dir(name) {
		if _, found := admitted.Load(name); found {
			return
		}
	}
	admitted.Store(t.Name(), true)
	t.Cleanup(func() { admitted.Delete(t.Name()) })
	wait := maxSlotWait
	if deadline, ok := t.Deadline(); ok { // waiting counts against go test's -timeout
		halfTime := began.Add(deadline.Sub(began) / 2)
		wait = min(wait, time.Until(halfTime))
	}
	slot, err := takeSlot(wait)
	if err != nil {
		t.Logf("running beyond the limit of %d clusters: %v", Limit(), err)
		return
	}
	t.Cleanup(func() { _ = slot.Close() })
}

// takeSlot locks a slot's file. Only the holder of the turnstile may try, so that a package with many
// tests cannot take its own slots again while another package waits.
func takeSlot(wait time.Duration) (slot *os.File, err error) {
	var turnstile *os.File
	defer func() { _ = turnstile.Close() }()
	poll := Poll{Timeout: wait, Pause: 20 * time.Millisecond}
	_ = poll.Until(context.Background(), "a slot is free", func() bool {
		if turnstile == nil {
			turnstile, err = tryLock(slotPrefix + "turnstile")
		}
		for i := 0; turnstile != nil && slot == nil && i < Limit(); i++ {
			slot, err = tryLock(slotPrefix + strconv.Itoa(i))
		}
		return !errors.Is(err, syscall.EWOULDBLOCK)
	})
	return slot, err
}

// tryLock locks a file that any user may have created, until it is closed or this process ends.
func tryLock(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o644)
	if err == nil {
		_ = file.Chmod(0o644) // despite the umask
	} else if errors.Is(err, fs.ErrExist) {
		file, err = os.Open(path)
	}
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
