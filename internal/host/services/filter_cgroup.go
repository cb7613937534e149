package services

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// cgroupPrefix begins the names of the cgroups that the filter creates. They have no controllers.
const cgroupPrefix = "meros-net."

func cgroupOf(pid int) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	for line := range strings.Lines(string(text)) {
		if cgroup, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			return cgroup
		}
	}
	return ""
}

// OwnCgroup returns the v2 cgroup of a container's process, or "" if it shares that with others.
func OwnCgroup(container string, pid int) string {
	if cgroup := cgroupOf(pid); strings.HasSuffix(cgroup, "."+container) {
		return cgroup
	}
	return ""
}

// EnsureCgroup is OwnCgroup for a process that has not run yet. If it has none, as where the limits are
// in v1 hierarchies, it is moved to a new child of its present cgroup.
func (f *Filter) EnsureCgroup(container string, pid int) (cgroup string, err error) {
	parent := cgroupOf(pid)
	if parent == "" || strings.HasSuffix(parent, "."+container) { // it has ended, or has one
		return parent, nil
	}
	cgroup = path.Join(parent, cgroupPrefix+container)
	dir := filepath.Join(f.cgroups, cgroup)
	for range 3 { // another slave may sweep it away
		if err = os.Mkdir(dir, 0o755); err == nil || errors.Is(err, fs.ErrExist) {
			err = os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0)
		}
		if err == nil || errors.Is(err, syscall.ESRCH) {
			return cgroup, nil
		}
	}
	f.RemoveCgroup(cgroup)
	return "", err
}

// RemoveCgroup removes a cgroup that EnsureCgroup has created, if it is empty.
func (f *Filter) RemoveCgroup(cgroup string) {
	if strings.HasPrefix(path.Base(cgroup), cgroupPrefix) {
		_ = os.Remove(filepath.Join(f.cgroups, cgroup))
	}
}

// SweepCgroups removes those of containers that have ended while no slave ran.
func (f *Filter) SweepCgroups() {
	left, _ := filepath.Glob(filepath.Join(f.cgroups, cgroupOf(os.Getpid()), cgroupPrefix+"*"))
	for _, dir := range left {
		_ = os.Remove(dir) // the kernel keeps one that has processes
	}
}
