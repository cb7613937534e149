package namespace

import (
	"fmt"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

const cgroupMounts = "/sys/fs/cgroup"

// ownSysfs mounts the /sys of the container's network namespace, with the container's own cgroups
// at /sys/fs/cgroup, read-only. Runtimes such as the JVM read their limits there.
func (r *room) ownSysfs() error {
	// The host's /sys is about to be covered, so everything is read from it first.
	dirs := r.cgroupDirs()
	trees := map[string]int{}
	for at, dir := range dirs {
		tree, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		if err == nil {
			err = restrict(r.keep(tree), harmless|unix.MOUNT_ATTR_RDONLY)
		}
		if err != nil {
			return fmt.Errorf("cgroup %s: %w", dir, err)
		}
		trees[at] = tree
	}
	top, unified := trees[""]
	if !unified && len(trees) > 0 {
		var err error
		if top, err = r.hierarchyMountPoints(trees); err != nil {
			return fmt.Errorf("%s: %w", cgroupMounts, err)
		}
	}
	if err := r.putNew("sysfs", "/sys", harmless|unix.MOUNT_ATTR_RDONLY); err != nil || len(trees) == 0 {
		return err
	}
	if err := r.attachAt(top, cgroupMounts); err != nil || unified {
		return err
	}
	for name, tree := range trees {
		if err := r.attachAt(tree, path.Join(cgroupMounts, name)); err != nil {
			return err
		}
	}
	return nil
}

// cgroupDirs returns the container's cgroups by the name of their hierarchy in /sys/fs/cgroup.
// The name is empty where cgroup v2 is mounted there itself.
func (r *room) cgroupDirs() map[string]string {
	c := r.plan.Cgroups
	if c == nil {
		return nil
	}
	var st unix.Statfs_t
	if unix.Statfs(cgroupMounts, &st) == nil && st.Type == unix.CGROUP2_SUPER_MAGIC && c.Folder != "" {
		return map[string]string{"": c.Folder}
	}
	all := []string{c.Folder}
	for _, tasks := range c.Tasks {
		all = append(all, path.Dir(tasks))
	}
	dirs := map[string]string{}
	for _, dir := range all {
		if rest, ok := strings.CutPrefix(dir, cgroupMounts+"/"); ok {
			name, _, _ := strings.Cut(rest, "/")
			dirs[name] = dir
		}
	}
	// Tasks have no cpuset of their own, but the JVM ignores all limits if that hierarchy is missing.
	if cpuset := cgroupMounts + "/cpuset"; len(dirs) > 0 && dirs["cpuset"] == "" && isMountAt(cpuset) {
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
	entries, err := os.ReadDir(cgroupMounts)
	if err != nil {
		return -1, err
	}
	for _, e := range entries {
		target, _ := os.Readlink(path.Join(cgroupMounts, e.Name()))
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
