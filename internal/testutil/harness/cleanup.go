package harness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/testutil/proc"
)

const (
	cgroupsDir    = "/sys/fs/cgroup"
	namespacesDir = "/run/netns"
)

// ending waits for killed processes, which need a moment to be gone.
var ending = Poll{Timeout: time.Minute, Pause: 10 * time.Millisecond, MaxPause: 200 * time.Millisecond}

// stale reports whether this user can remove the cluster, and its process has ended or another has that ID.
func (c *Cluster) stale(pid int) bool {
	ended := errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
	isRoot := os.Geteuid() == 0
	info, err := os.Lstat(c.Dir)
	if err != nil {
		return ended && isRoot
	}
	isOwn := int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
	aboutToLock := !ended && time.Since(info.ModTime()) < time.Minute
	if !isOwn || aboutToLock {
		return false
	}
	lock, err := tryLock(c.Path("lock")) // a process in another PID namespace only seems to have ended
	return err == nil && lock.Close() == nil
}

// clusters returns the IDs of the clusters of which anything exists, each with its process ID.
func clusters() map[string]int {
	found := map[string]int{}
	for _, place := range append([]string{namespacesDir, parentDir}, cgroupRoots()...) {
		entries, _ := os.ReadDir(place)
		for _, e := range entries {
			rest, ours := strings.CutPrefix(e.Name(), namePrefix)
			id, _, _ := strings.Cut(rest, "-")
			number, _, _ := strings.Cut(id, ".")
			if pid, err := strconv.Atoi(number); ours && err == nil {
				found[id] = pid
			}
		}
	}
	return found
}

// sweep removes what killed tests have left.
func sweep() (err error) {
	for id, pid := range clusters() {
		if c := clusterOf(id); pid != os.Getpid() && c.stale(pid) {
			err = errors.Join(err, c.Remove())
		}
	}
	return err
}

// Left names what still exists of this process's clusters.
func Left() (all []string) {
	for id, pid := range clusters() {
		if pid == os.Getpid() {
			all = append(all, clusterOf(id).left()...)
		}
	}
	return all
}

func (c *Cluster) namespaces() []string {
	paths, _ := filepath.Glob(filepath.Join(namespacesDir, c.Prefix()+"*"))
	return paths
}

// processes are those that Start has started, those in the namespaces and cgroups, and those that use Dir.
func (c *Cluster) processes() (all []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.started {
		if p.Running() {
			all = append(all, p.Pid())
		}
	}
	for _, path := range c.namespaces() {
		all = append(all, proc.InNamespace(path)...)
	}
	for _, group := range c.cgroups() {
		members, _ := os.ReadFile(filepath.Join(group, "cgroup.procs"))
		for member := range strings.FieldsSeq(string(members)) {
			if pid, _ := strconv.Atoi(member); pid > 0 && pid != os.Getpid() {
				all = append(all, pid)
			}
		}
	}
	if !c.SpareOutsiders {
		all = slices.AppendSeq(all, maps.Keys(ProcessesOf(c.Dir+"/")))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// mounts are those below Dir, the latest first.
func (c *Cluster) mounts() []string {
	text, _ := os.ReadFile("/proc/self/mountinfo")
	var all []string
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 4 && strings.HasPrefix(f[4], c.Dir+"/") {
			all = append(all, f[4])
		}
	}
	slices.Reverse(all)
	return all
}

// cgroupRoots are where cgroups are mounted: one place in version 2, one for each controller in version 1.
func cgroupRoots() []string {
	roots := []string{cgroupsDir}
	entries, _ := os.ReadDir(cgroupsDir)
	for _, e := range entries {
		if e.IsDir() {
			roots = append(roots, filepath.Join(cgroupsDir, e.Name()))
		}
	}
	return roots
}

// cgroups are those of the cluster's tasks, the innermost first.
func (c *Cluster) cgroups() []string {
	var all []string
	for _, root := range cgroupRoots() {
		_ = filepath.WalkDir(filepath.Join(root, c.Name), func(p string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				all = append(all, p)
			}
			return nil
		})
	}
	slices.Reverse(all)
	return all
}

// active names the cluster's processes and mounts.
func (c *Cluster) active() (all []string) {
	for _, pid := range c.processes() {
		all = append(all, fmt.Sprintf("process %d: %s", pid, commandLine(pid)))
	}
	return append(all, c.mounts()...)
}

// left names everything of the cluster that still exists.
func (c *Cluster) left() []string {
	dir, _ := filepath.Glob(c.Dir)
	return slices.Concat(c.active(), c.namespaces(), c.cgroups(), dir)
}

func leftBehind(names []string) error {
	if len(names) > 0 {
		return errors.New("left behind: " + strings.Join(names, "; "))
	}
	return nil
}

// AwaitIdle fails unless all processes and mounts go away by themselves. Remove would hide such a leak.
func (c *Cluster) AwaitIdle(timeout time.Duration) error {
	return Poll{Timeout: timeout, Pause: 50 * time.Millisecond}.Await(context.Background(), func() error {
		err := leftBehind(c.active())
		if err != nil {
			thaw(c.processes())
		}
		return err
	})
}

// Remove ends and removes everything.
func (c *Cluster) Remove() error {
	defer c.lock.Close()
	for _, m := range c.mounts() {
		if _, err := os.Stat(m + ".img"); err == nil { // a process that waits for a frozen netns.Disk cannot be killed
			_ = exec.Command("fsfreeze", "--unfreeze", m).Run()
		}
	}
	return ending.Await(context.Background(), func() error { return errors.Join(c.removeOnce(), leftBehind(c.left())) })
}

// removeOnce stops at the first failure, so that it never deletes files through a mount.
func (c *Cluster) removeOnce() error {
	if err := c.endProcesses(); err != nil {
		return err
	}
	for _, path := range c.namespaces() {
		if _, err := Output(Local, exec.Command("ip", "netns", "del", filepath.Base(path))); err != nil {
			return err
		}
	}
	for _, m := range c.mounts() {
		const detach = 2 // Linux's MNT_DETACH
		if err := syscall.Unmount(m, detach); err != nil {
			return fmt.Errorf("unmount %s: %w", m, err)
		}
	}
	for _, g := range c.cgroups() {
		if err := os.Remove(g); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := os.RemoveAll(c.Dir); err != nil {
		return err
	}
	return c.endProcesses() // a launch in flight may have opened its files just before they went
}

// endProcesses kills the cluster's processes, and fails unless there were none.
func (c *Cluster) endProcesses() error {
	pids := c.processes()
	if !c.SpareOutsiders {
		pids = append(pids, proc.SupervisorsOf(c.Dir+"/")...)
	}
	if len(pids) > 0 {
		killAll(pids)
		return errors.New("processes are still ending")
	}
	return nil
}
