package httpguard

import (
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/procfs"
	"github.com/meros-project/meros/internal/base/procnet"
)

// supervisorName is "meros-supervisor" as the kernel keeps it: cut to 15 bytes.
const supervisorName = "meros-superviso"

type process struct {
	name   string
	parent string
	uid    int
}

// mayBeTask reports whether a socket may be a task's: a process below a supervisor has its user, or
// can take it on in its user namespace. Supervisors adopt orphans, so a task's processes stay below
// them. Whoever runs jobs as herself is cleared by proof that the socket is held outside them.
func mayBeTask(proc fs.FS, socket procnet.Owner) bool {
	runsTasks, outside := processesOf(proc, socket)
	return runsTasks && !anyHolds(proc, outside, socket)
}

// processesOf reports whether a socket's user runs tasks, and lists that user's processes outside them.
func processesOf(proc fs.FS, socket procnet.Owner) (runsTasks bool, outside []string) {
	all := readProcesses(proc)
	for pid, p := range all {
		above, found := all[p.parent]
		for depth := 0; found && above.name != supervisorName && above.parent != "0" && depth < len(all); depth++ {
			above, found = all[above.parent]
		}
		switch {
		// A supervisor of an ordinary user is that user's own, and confines nobody else.
		case found && above.name == supervisorName && above.uid != socket.UID:
			runsTasks = runsTasks || p.uid == socket.UID || mapsUser(proc, pid, socket.UID)
		// Only a whole ancestry counts: a task can take a supervisor's name, or end its parent.
		case found && above.parent == "0" && p.uid == socket.UID:
			outside = append(outside, pid)
		}
	}
	return runsTasks, outside
}

func anyHolds(proc fs.FS, pids []string, socket procnet.Owner) bool {
	return slices.ContainsFunc(pids, func(pid string) (held bool) {
		number, _ := strconv.Atoi(pid)
		procfs.AsOwner(number, func() { held = holds(proc, pid, socket.Inode) })
		return held
	})
}

// holds reports whether a process has a socket open. Only root can see another user's descriptors.
func holds(proc fs.FS, pid string, inode uint64) bool {
	descriptors, _ := fs.ReadDir(proc, pid+"/fd")
	return slices.ContainsFunc(descriptors, func(d fs.DirEntry) bool {
		target, _ := fs.ReadLink(proc, pid+"/fd/"+d.Name())
		return target == fmt.Sprintf("socket:[%d]", inode)
	})
}

func readProcesses(proc fs.FS) map[string]process {
	all := map[string]process{}
	entries, _ := fs.ReadDir(proc, ".")
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		status, err := fs.ReadFile(proc, e.Name()+"/status")
		if err != nil { // it has ended
			continue
		}
		p := process{uid: -1}
		for line := range strings.Lines(string(status)) {
			switch key, value, _ := strings.Cut(line, ":"); key {
			case "Name":
				p.name = strings.TrimSpace(value)
			case "PPid":
				p.parent = strings.TrimSpace(value)
			case "Uid":
				_, _ = fmt.Sscan(value, &p.uid)
			}
		}
		all[e.Name()] = p
	}
	return all
}

// mapsUser reports whether a process is in a user namespace that includes the host's user.
func mapsUser(proc fs.FS, pid string, uid int) bool {
	mapping, _ := fs.ReadFile(proc, pid+"/uid_map")
	for line := range strings.Lines(string(mapping)) {
		var inside, outside, count int
		// The host's own namespace maps every user from root on.
		if _, err := fmt.Sscan(line, &inside, &outside, &count); err == nil && outside != 0 && outside <= uid && uid < outside+count {
			return true
		}
	}
	return false
}
