package cgrouptree

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

func (k realKernel) delegated(dir string) bool {
	var st unix.Stat_t
	if unix.Stat(filepath.Join(dir, "cgroup.subtree_control"), &st) != nil || int(st.Uid) != os.Geteuid() {
		return false
	}
	for _, mark := range []string{"user.delegate", "trusted.delegate"} { // only root can read the older one
		var value [1]byte
		if n, err := unix.Getxattr(dir, mark, value[:]); err == nil && n == 1 && value[0] == '1' {
			return true
		}
	}
	switch {
	case st.Uid == 0:
		return false
	case isUnit(dir) && strings.Contains(dir, "/user@"):
		// A user's own systemd creates every cgroup as that user, and older versions mark none.
		return k.unitProperty(dir, "Delegate") == "yes"
	}
	return true // root has given it to this user
}

func (realKernel) unitProperty(dir, name string) string {
	manager := "--system"
	if strings.Contains(dir, "/user@") {
		manager = "--user"
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "systemctl", manager, "show", "--property=LoadState,"+name, "--", filepath.Base(dir)).Output()
	if !strings.Contains(string(out), "LoadState=loaded\n") { // an unknown unit shows the defaults
		return ""
	}
	for line := range strings.Lines(string(out)) {
		if value, ok := strings.CutPrefix(line, name+"="); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
