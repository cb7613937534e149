package cgrouptree

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A Capacity is the most that the enclosing cgroups, such as a container's, let processes use
// together. A zero field means that no limit is visible.
type Capacity struct {
	CPUs   float64
	Memory uint64 // bytes
}

// TaskCapacity returns the limits that would enclose the tasks of an isolator with this
// configuration. If cfg is nil, or this process cannot create their cgroups, tasks stay in the
// process's own cgroups and it returns the limits of those. It changes nothing.
func TaskCapacity(cfg *Config) Capacity {
	if cfg == nil {
		return capacityOf(ownCgroups(Config{}.withDefaults().Mounts, realKernel{}))
	}
	return taskCapacity(*cfg, realKernel{})
}

func taskCapacity(cfg Config, k kernel) Capacity {
	dirs := ownCgroups(cfg.withDefaults().Mounts, k)
	cfg.Slave = "capacity"
	i, err := locate(cfg, k)
	if err != nil {
		return capacityOf(dirs)
	}
	for _, controller := range []string{cpu, memory} {
		h := i.with(controller)
		if h == nil {
			continue
		}
		root := filepath.Join(h.mount, i.cfg.Root)
		if controller == memory {
			root = filepath.Dir(root) // the limit of Root itself is Config.TotalMemory
		}
		if dir, writable := nearestCgroup(h.mount, root); writable {
			dirs[controller] = dir
		}
	}
	return capacityOf(dirs)
}

// ownCgroups returns the directories of this process's cgroups by controller.
func ownCgroups(mounts string, k kernel) map[string]string {
	table, _ := os.ReadFile(mounts)
	in, _ := k.membership(os.Getpid())
	unified := whereVisible(string(table), "", in[""])
	dirs := map[string]string{cpu: unified, memory: unified}
	for controllers, path := range in {
		for controller := range strings.SplitSeq(controllers, ",") {
			dirs[controller] = whereVisible(string(table), controllers, path)
		}
	}
	return dirs
}

// nearestCgroup returns dir or its nearest ancestor that exists, and whether this process may use it.
func nearestCgroup(mount, dir string) (nearest string, writable bool) {
	f, err := os.OpenFile(filepath.Join(dir, "cgroup.procs"), os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) && dir != mount {
		return nearestCgroup(mount, filepath.Dir(dir))
	}
	if err == nil {
		_ = f.Close()
	}
	return dir, err == nil
}

// capacityOf returns the lowest limits of these cgroups and their ancestors.
func capacityOf(dirs map[string]string) (c Capacity) {
	for _, dir := range withAncestors(dirs[cpu]) {
		if limit := cpuLimitOf(dir); limit > 0 && (c.CPUs == 0 || limit < c.CPUs) {
			c.CPUs = limit
		}
	}
	for _, dir := range withAncestors(dirs[memory]) {
		if limit := memoryLimitOf(dir); limit > 0 && (c.Memory == 0 || limit < c.Memory) {
			c.Memory = limit
		}
	}
	return c
}

// withAncestors returns a cgroup and those above it, up to the mount point.
func withAncestors(dir string) (dirs []string) {
	for ; filepath.IsAbs(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(filepath.Join(dir, "cgroup.procs")); err != nil {
			break
		}
		dirs = append(dirs, dir)
	}
	return dirs
}

// cpuLimitOf returns a cgroup's quota in cpus, or 0 if it has none.
func cpuLimitOf(dir string) float64 {
	var fields []string // the quota and the period, which version 2 has in one file
	for _, name := range []string{"cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"} {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		fields = append(fields, strings.Fields(string(text))...)
	}
	if len(fields) != 2 {
		return 0
	}
	quota, _ := strconv.ParseUint(fields[0], 10, 64) // "max" and "-1" give 0
	length, _ := strconv.ParseUint(fields[1], 10, 64)
	if length == 0 {
		return 0
	}
	return float64(quota) / float64(length)
}

// memoryLimitOf returns a cgroup's memory limit in bytes, or 0 if it has none.
func memoryLimitOf(dir string) uint64 {
	// Version 1 also shows the limits of ancestors that are outside the mount.
	stats, _ := readTable(filepath.Join(dir, "memory.stat"))
	if limit, ok := stats["hierarchical_memory_limit"]; ok && !isUnlimited(limit, 1) {
		return limit
	}
	for version, files := range memoryFiles {
		if limit, err := readNumber(filepath.Join(dir, files.limit)); err == nil && !isUnlimited(limit, version) {
			return limit
		}
	}
	return 0
}
