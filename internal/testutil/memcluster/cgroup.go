package memcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// makeCgroup returns the directory of a new cgroup, or none for no limit.
func makeCgroup(mib int) (string, error) {
	if mib == 0 {
		return "", nil
	}
	mount, file := "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
	if _, err := os.Stat(mount); err != nil {
		mount, file = "/sys/fs/cgroup", "memory.max"
	}
	dir, err := os.MkdirTemp(mount, "meros-memcluster-")
	if err != nil {
		return "", fmt.Errorf("%w; a cgroup needs root on Linux", err)
	}
	return dir, os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(mib<<20)), 0)
}

// emptyCgroup kills the workers that a node has left, as the end of its container would.
func emptyCgroup(dir string) {
	for tries := 0; dir != "" && tries < 1000; tries++ {
		text, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		if len(text) == 0 {
			return
		}
		for field := range strings.FieldsSeq(string(text)) {
			pid, _ := strconv.Atoi(field)
			if p, err := os.FindProcess(pid); err == nil && pid > 0 {
				_ = p.Kill() // it may have ended
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func removeCgroup(dir string) {
	for tries := 0; dir != "" && tries < 100 && os.Remove(dir) != nil; tries++ {
		time.Sleep(100 * time.Millisecond)
	}
}

// oomKills reads the files of both versions of cgroups.
func oomKills(dir string) int64 {
	const name = "oom_kill "
	return readField(filepath.Join(dir, "memory.oom_control"), name) + readField(filepath.Join(dir, "memory.events"), name)
}
