package cgrouptree

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// notify has the kernel tell when memory runs out in a cgroup of version 1. The channel is nil where it does not; stop frees what was used.
func notify(dir string) (told <-chan struct{}, stop func()) {
	return subscribe(dir, map[string]string{"memory.oom_control": ""})
}

// notifyOfPressure reports when a cgroup's use passes the mark, or the kernel reclaims its memory. With
// version 2 the caller sets memory.high to the mark. The channel is nil if the kernel refuses.
func notifyOfPressure(dir string, version int, mark uint64) (events <-chan struct{}, stop func()) {
	if version == 1 {
		return subscribe(dir, map[string]string{
			"memory.usage_in_bytes": number(mark), "memory.pressure_level": "low", "memory.oom_control": ""})
	}
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, func() {}
	}
	if _, err := unix.InotifyAddWatch(fd, filepath.Join(dir, "memory.events"), unix.IN_MODIFY); err != nil {
		_ = unix.Close(fd)
		return nil, func() {}
	}
	return relay(fd)
}

// subscribe registers for the events of files in a cgroup of version 1, each with its argument.
func subscribe(dir string, arguments map[string]string) (events <-chan struct{}, stop func()) {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil, func() {}
	}
	for name, argument := range arguments {
		file, err := os.Open(filepath.Join(dir, name))
		if err == nil {
			request := fmt.Sprintf("%d %d %s", fd, file.Fd(), argument)
			err = os.WriteFile(filepath.Join(dir, "cgroup.event_control"), []byte(strings.TrimSpace(request)), 0)
			_ = file.Close()
		}
		if err != nil {
			_ = unix.Close(fd)
			return nil, func() {}
		}
	}
	return relay(fd)
}

// relay signals whenever the descriptor can be read, until stop closes it. Each signal is read from the
// kernel only when the previous one was taken, so frequent events cost nothing meanwhile.
func relay(fd int) (events <-chan struct{}, stop func()) {
	file := os.NewFile(uintptr(fd), "memory events")
	ch, stopped := make(chan struct{}), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		var event [unix.SizeofInotifyEvent]byte // or an eventfd's count, which is shorter
		for {
			if _, err := file.Read(event[:]); err != nil {
				return
			}
			select {
			case ch <- struct{}{}:
			case <-stopped:
				return
			}
		}
	})
	return ch, func() {
		close(stopped)
		_ = file.Close()
		wg.Wait()
	}
}
