package proctree

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/procfs"
)

var boot = sync.OnceValue(func() string {
	b, _ := procfs.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(b))
})

// BootID names the machine's current boot; empty where the operating system does not tell.
func BootID() string { return boot() }

// Identify returns the ID of a running process, or ErrGone.
func Identify(pid int) (ID, error) {
	e, err := readStat(pid)
	return e.id, err
}

// Signal sends a signal to exactly this process, or returns ErrGone.
func (id ID) Signal(sig syscall.Signal) error {
	fd, err := unix.PidfdOpen(id.PID, 0)
	if err != nil {
		return ErrGone
	}
	defer unix.Close(fd)
	// The descriptor holds on to whatever process has the number now; if that is the right one, it stays so.
	if !id.Alive() {
		return ErrGone
	}
	err = unix.PidfdSendSignal(fd, sig, nil, 0)
	if errors.Is(err, unix.ESRCH) {
		return ErrGone
	}
	return err
}

// readStat parses /proc/pid/stat. The name in brackets may hold anything, so that fields are counted from the last bracket.
func readStat(pid int) (entry, error) {
	b, err := procfs.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return entry{}, ErrGone
	}
	e, state, err := parseStat(pid, b)
	if err == nil && (state == "Z" || state == "X") {
		return entry{}, ErrGone
	}
	return e, err
}

// IdentifyBy returns the ID of the process that this content of its /proc/pid/stat describes, also when it has ended.
func IdentifyBy(stat []byte) (ID, error) {
	number, _, _ := bytes.Cut(stat, []byte{' '})
	pid, err := strconv.Atoi(string(number))
	if err != nil {
		return ID{}, fmt.Errorf("a process's stat begins with %.20q (allowed: its number)", number)
	}
	e, _, err := parseStat(pid, stat)
	return e.id, err
}

func parseStat(pid int, b []byte) (e entry, state string, err error) {
	i := bytes.LastIndexByte(b, ')')
	if i < 0 {
		return e, "", fmt.Errorf("process %d: stat has no name", pid)
	}
	f := strings.Fields(string(b[i+1:]))
	if len(f) < 20 {
		return e, "", fmt.Errorf("process %d: stat has %d fields", pid, len(f))
	}
	parent, _ := strconv.Atoi(f[1])
	session, _ := strconv.Atoi(f[3])
	start, err := strconv.ParseUint(f[19], 10, 64)
	if err != nil {
		return e, "", fmt.Errorf("process %d: start time %q", pid, f[19])
	}
	return entry{id: ID{PID: pid, Start: start, Boot: boot()}, parent: parent, session: session}, f[0], nil
}

func snapshot() table {
	t := table{}
	d, err := os.Open("/proc")
	if err != nil {
		return t
	}
	defer d.Close()
	names, _ := d.Readdirnames(-1)
	for _, n := range names {
		pid, err := strconv.Atoi(n)
		if err != nil {
			continue
		}
		if e, err := readStat(pid); err == nil {
			t[pid] = e
		}
	}
	return t
}

// environment reports whether a process has an environment entry, and whether it shows any environment; one that has ended has nothing to hide.
func environment(pid int, mark string) (has, shows bool) {
	var b []byte
	var err error
	procfs.AsOwner(pid, func() { b, err = procfs.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ") })
	if err != nil {
		return false, true
	}
	for _, e := range bytes.Split(b, []byte{0}) {
		if string(e) == mark {
			return true, true
		}
	}
	return false, len(b) > 0
}

// Reaps says that BecomeReaper works: whoever has called it and has no child left has no descendant left either.
const Reaps = true

// BecomeReaper makes orphans among the caller's descendants the caller's own children, so that none escapes.
func BecomeReaper() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }
