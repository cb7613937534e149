package httpguard

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
)

// supervisorName is "meros-supervisor" as the kernel keeps it: cut to 15 bytes.
const supervisorName = "meros-superviso"

type process struct {
	name   string
	parent string
	uid    int
}

// runsTasks reports whether a process below a supervisor has the user, or can take it on in its
// user namespace. Supervisors adopt orphans, so a task's processes stay below them.
func runsTasks(proc fs.FS, uid int) bool {
	all := readProcesses(proc)
	for pid, p := range all {
		above, found := all[p.parent]
		for depth := 0; found && above.name != supervisorName && depth < len(all); depth++ {
			above, found = all[above.parent]
		}
		// A supervisor of an ordinary user is that user's own, and confines nobody else.
		if found && above.name == supervisorName && above.uid != uid && (p.uid == uid || mapsUser(proc, pid, uid)) {
			return true
		}
	}
	return false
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
