package slurmcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

const cgroupsDir = "/sys/fs/cgroup"

const cgroupConf = `CgroupPlugin=cgroup/v1
CgroupAutomount=no
CgroupMountpoint=%s
ConstrainRAMSpace=yes
ConstrainSwapSpace=yes
`

// SlurmLimitsMemory reports whether the Slurm of StartSlurmWithGPUs enforces --mem. That needs cgroup
// v1: with v2, Slurm 22.05 has the host's systemd create a scope, or writes to its system.slice.
func SlurmLimitsMemory() bool {
	_, err := os.Stat(filepath.Join(cgroupsDir, "memory", "memory.limit_in_bytes"))
	return err == nil
}

// delegateCgroup gives Slurm the claim's memory cgroup as the root of the hierarchy, so that it writes
// to no other. It returns the line for slurm.conf.
func (c *Cluster) delegateCgroup() (setting string, err error) {
	if !SlurmLimitsMemory() {
		return "", nil
	}
	own := filepath.Join(cgroupsDir, "memory", c.Name)
	return "TaskPlugin=task/cgroup\n", errors.Join(
		os.Mkdir(own, 0o755),
		os.Mkdir(c.Path("cgroup"), 0o755),
		os.Symlink(own, c.Path("cgroup/memory")),
		os.WriteFile(c.Path("cgroup.conf"), fmt.Appendf(nil, cgroupConf, c.Path("cgroup")), 0o644))
}
