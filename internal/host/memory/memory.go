// Package memory finds out how much memory a process may use, and whether stored jobs are about to
// outgrow that. It changes nothing in the process.
package memory

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxHot is how much of the large values stays in memory on a node that has enough.
	maxHot = 64 << 20
	// EntryBytes is about what master and launcher together need for a job besides its input and result.
	EntryBytes = 1000
	// nodeBytes is about the heap of a busy node besides its jobs: the log's caches, buffers, and what
	// is allocated during a collection.
	nodeBytes = 40 << 20
	// helperBytes is about what a supervisor, a small worker and the kernel take in a node's cgroup.
	helperBytes = 32 << 20
)

// A Budget is the bytes that a process may use. Zero means that they are not known.
type Budget int64

// Detect returns the setting if it is positive. Otherwise it returns the lowest of the machine's
// memory, the limits of the process's cgroups, and the budget that Go's memory limit stands for.
func Detect(setting int64) Budget {
	if setting > 0 {
		return Budget(setting)
	}
	limits := systemLimits(os.DirFS("/"))
	if program, err := os.Stat("/proc/self/exe"); err == nil && len(limits) > 0 {
		limits = append(limits, besideProgram(slices.Min(limits), program.Size()))
	}
	if _, limit := readHeap(); limit < math.MaxInt64/2 {
		limits = append(limits, limit/3*4)
	}
	if len(limits) == 0 {
		return 0
	}
	return Budget(slices.Min(limits))
}

// besideProgram returns the budget whose GoLimit leaves room for a copy of the program, which a slave
// keeps in memory for its supervisors. A quarter of a small limit is not enough for that.
func besideProgram(limit, program int64) int64 {
	heap := min(limit-program-helperBytes, limit/4*3)
	return max(heap/3*4, limit/3)
}

// GoLimit returns the memory limit for Go's runtime. The rest is for workers and the kernel.
func (b Budget) GoLimit() int64 { return int64(b) / 4 * 3 }

// Hot returns how many bytes of large values a master keeps in memory, and a launcher again.
func (b Budget) Hot() int64 {
	if b == 0 {
		return maxHot
	}
	return min(maxHot, int64(b)/32)
}

// Exceeded reports whether the live heap leaves too little room for garbage, and stored data of about
// this size is a large part of it. A program that is large by itself must still get its jobs done.
func (b Budget) Exceeded(stored int64) bool {
	live, limit := readHeap()
	return b.exceeded(stored, live, limit)
}

func (b Budget) exceeded(stored, live, goLimit int64) bool {
	return b > 0 && live > b.threshold(goLimit) && stored > min(live, int64(b))/3
}

// Heap returns the live heap at the last collection, and the threshold of Exceeded.
func (b Budget) Heap() (live, threshold int64) {
	live, limit := readHeap()
	return live, b.threshold(limit)
}

// ForJobs returns the heap that a launcher's jobs may take. That is the threshold, or less in a small
// budget: submissions may fill three quarters of it, and must not reach the threshold with that.
func (b Budget) ForJobs() int64 {
	_, threshold := b.Heap()
	rest := threshold - nodeBytes - b.Hot()
	return min(max(rest/3*4, threshold/2), threshold)
}

func (b Budget) threshold(goLimit int64) int64 {
	if goLimit <= int64(b) {
		return int64(b) / 5 * 3
	}
	return int64(b) / 5 * 2 // the heap doubles between two collections
}

func readHeap() (live, limit int64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64()), int64(samples[1].Value.Uint64())
}

// systemLimits returns the limits that Linux states. Other systems have none of these files.
func systemLimits(root fs.FS) (limits []int64) {
	var kib int64
	info, _ := fs.ReadFile(root, "proc/meminfo")
	if _, err := fmt.Sscanf(string(info), "MemTotal: %d", &kib); err == nil && kib > 0 && kib < 1<<50 {
		limits = append(limits, kib<<10)
	}
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) < 3:
		case fields[1] == "":
			limits = append(limits, limitsAbove(root, "sys/fs/cgroup", fields[2], "memory.max")...)
			limits = append(limits, limitsAbove(root, "sys/fs/cgroup", fields[2], "memory.high")...) // where the kernel throttles
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			limits = append(limits, limitsAbove(root, "sys/fs/cgroup/memory", fields[2], "memory.limit_in_bytes")...)
		}
	}
	return limits
}

// limitsAbove returns the limits of a cgroup and its ancestors. A container may see the host's name
// of its cgroup, and has that cgroup at the root of the mount.
func limitsAbove(root fs.FS, mount, group, file string) (limits []int64) {
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		text, _ := fs.ReadFile(root, path.Join(mount, group, file))
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
			limits = append(limits, n)
		}
		if group == "/" {
			return limits
		}
	}
}
