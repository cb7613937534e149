package mountns

import (
	"fmt"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// system mounts the container's /sys, read-only. Runtimes such as the JVM read their limits in
// /sys/fs/cgroup, so the container's own cgroups go there if it has a cgroup namespace.
func (r *room) system() error {
	n := r.plan.Namespaces
	if !n.Network && !n.Cgroups {
		return r.hostSysfs()
	}

	top, hierarchies, err := r.detachCgroups() // while the host's are still there
	if err != nil {
		return err
	}

	if n.Network {
		err = r.ownSysfs()
	} else {
		unmountAll(CgroupMounts)
		err = r.hostSysfs()
	}
	if err != nil || top < 0 {
		return err
	}

	if err := r.attachAt(top, CgroupMounts); err != nil {
		return err
	}
	for name, tree := range hierarchies {
		if err := r.attachAt(tree, path.Join(CgroupMounts, name)); err != nil {
			return err
		}
	}
	return nil
}

// unmountAll removes the host's mounts at and below a path from the container. Covering them is not
// enough: the JVM takes the first cgroup mount in mountinfo. A mount stays if the kernel has locked
// it, as it does for a slave without root.
func unmountAll(path string) {
	for isMountAt(path) {
		if unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) != nil {
			return
		}
	}
}

// hostSysfs gives the container the host's /sys.
func (r *room) hostSysfs() error {
	fd, err := unix.Open("/sys", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if r.plan.Rootfs == "" && isMount(fd) {
		return restrict(fd, harmless|unix.MOUNT_ATTR_RDONLY)
	}
	tree, err := clone(fd, true)
	if err != nil {
		return err
	}
	if err := restrict(tree, harmless|unix.MOUNT_ATTR_RDONLY); err != nil {
		_ = unix.Close(tree)
		return err
	}
	return r.put(tree, "/sys", true)
}

// ownSysfs mounts the /sys of the container's network namespace.
func (r *room) ownSysfs() error {
	// In a user namespace the kernel makes a new sysfs only while another one is mounted.
	sysfs, err := newMount("sysfs", harmless|unix.MOUNT_ATTR_RDONLY)
	if err != nil {
		return err
	}
	if r.plan.Rootfs == "" { // otherwise it goes with the host's root
		unmountAll("/sys")
	}
	return r.put(sysfs, "/sys", true)
}

// detachCgroups returns read-only detached mounts: one for /sys/fs/cgroup, or -1 if the container has
// no cgroups, and on cgroup v1 one for each hierarchy in it, by name.
func (r *room) detachCgroups() (top int, hierarchies map[string]int, err error) {
	hierarchies = map[string]int{}
	for name, dir := range r.cgroupDirs() {
		tree, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		if err == nil {
			err = restrict(r.keep(tree), harmless|unix.MOUNT_ATTR_RDONLY)
		}
		if err != nil {
			return -1, nil, fmt.Errorf("cgroup %s: %w", dir, err)
		}
		hierarchies[name] = tree
	}

	if len(hierarchies) == 0 {
		return -1, nil, nil
	}
	if unified, ok := hierarchies[""]; ok {
		return unified, nil, nil
	}
	if top, err = r.hierarchyMountPoints(hierarchies); err != nil {
		return -1, nil, fmt.Errorf("%s: %w", CgroupMounts, err)
	}
	return top, hierarchies, nil
}

// cgroupDirs returns the container's cgroups by the name of their hierarchy in /sys/fs/cgroup.
// The name is empty where cgroup v2 is mounted there itself.
func (r *room) cgroupDirs() map[string]string {
	c := r.plan.Cgroups
	if c == nil {
		return nil
	}
	var st unix.Statfs_t
	if unix.Statfs(CgroupMounts, &st) == nil && st.Type == unix.CGROUP2_SUPER_MAGIC && c.Folder != "" {
		return map[string]string{"": c.Folder}
	}
	all := []string{c.Folder}
	for _, tasks := range c.Tasks {
		all = append(all, path.Dir(tasks))
	}
	dirs := map[string]string{}
	for _, dir := range all {
		if rest, ok := strings.CutPrefix(dir, CgroupMounts+"/"); ok {
			name, _, _ := strings.Cut(rest, "/")
			dirs[name] = dir
		}
	}
	// Tasks have no cpuset of their own, but the JVM ignores all limits if that hierarchy is missing.
	if cpuset := CgroupMounts + "/cpuset"; len(dirs) > 0 && dirs["cpuset"] == "" && isMountAt(cpuset) {
		dirs["cpuset"] = cpuset
	}
	return dirs
}

// hierarchyMountPoints returns a read-only tmpfs with a directory for each hierarchy of cgroup v1,
// and with the host's links to them, such as cpu to cpu,cpuacct.
func (r *room) hierarchyMountPoints(hierarchies map[string]int) (int, error) {
	top, err := newMount("tmpfs", harmless, option{"mode", "0755"}, option{"size", "4k"})
	if err != nil {
		return -1, err
	}
	r.keep(top)
	entries, err := os.ReadDir(CgroupMounts)
	if err != nil {
		return -1, err
	}
	for _, e := range entries {
		target, _ := os.Readlink(path.Join(CgroupMounts, e.Name()))
		if _, ok := hierarchies[e.Name()]; ok {
			err = unix.Mkdirat(top, e.Name(), 0o755)
		} else if _, ok := hierarchies[target]; ok {
			err = unix.Symlinkat(target, top, e.Name())
		}
		if err != nil {
			return -1, err
		}
	}
	return top, restrict(top, unix.MOUNT_ATTR_RDONLY)
}

// attachAt attaches a detached mount at an existing path below /sys. It does not close the mount.
func (r *room) attachAt(mount int, at string) error {
	fd, err := r.parts().open(at)
	if err == nil {
		err = attach(mount, r.keep(fd))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", at, err)
	}
	return nil
}
