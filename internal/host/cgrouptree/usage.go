package cgrouptree

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/isolation"
)

// Usage implements isolation.Meter. Threads counts processes too, each of which has at least one.
func (i *Isolator) Usage(_ context.Context, container string) (isolation.Usage, error) {
	var u isolation.Usage
	g := i.group(container)
	list, err := g.processes()
	if err != nil {
		return u, err
	}
	u.Processes = len(list)
	if err := i.sample(g, &u); err != nil {
		return u, err
	}
	if dir, ok := g.quotaDir(); ok {
		u.CPULimit = cpuLimitOf(dir)
	}
	if dir, h := g.dir(pids); h != nil {
		n, err := readNumber(filepath.Join(dir, "pids.current"))
		if err != nil {
			return u, fmt.Errorf("threads: %w", err)
		}
		u.Threads = int(n)
	}
	return u, nil
}

// Resample is a cheaper Usage for periodic sampling, without Processes, Threads and CPULimit.
// Previous is its last result for the container, or zero. If the container has not run since, it
// reads one file and returns previous with a new At.
func (i *Isolator) Resample(container string, previous isolation.Usage) (isolation.Usage, error) {
	g := i.group(container)
	if before := cpuTimeOf(&previous); before > 0 && (i.cpuTime(g)-before).Abs() < time.Microsecond {
		previous.At = time.Now()
		return previous, nil
	}
	var u isolation.Usage
	err := i.sample(g, &u)
	return u, err
}

// sample reads CPU time, throttling and memory.
func (i *Isolator) sample(g group, u *isolation.Usage) error {
	if err := i.cpuUsageNow(g, u); err != nil {
		return fmt.Errorf("cpu time: %w", err)
	}
	if dir, ok := g.quotaDir(); ok {
		stat, _ := readTable(filepath.Join(dir, "cpu.stat")) // a kernel without quotas has none
		u.CPUPeriods, u.CPUThrottledPeriods = stat["nr_periods"], stat["nr_throttled"]
		nanoseconds := cmp.Or(stat["throttled_time"], 1000*stat["throttled_usec"]) // versions 1 and 2
		u.CPUThrottledTime = float64(nanoseconds) / 1e9
	}
	if err := i.memoryUsage(g, u); err != nil {
		return fmt.Errorf("memory: %w", err)
	}
	i.rssPeaks.observe(g, u.RSS)
	return nil
}

// quotaDir returns the cgroup that has the container's CPU quota: its pod's, if it shares that.
func (g group) quotaDir() (string, bool) {
	dir, h := g.dir(cpu)
	if g.shared {
		dir = filepath.Dir(dir)
	}
	return dir, h != nil
}

// cpuTime reads one file, where cpuUsage may read three. It returns zero if that fails.
func (i *Isolator) cpuTime(g group) time.Duration {
	if dir, h := g.dir(cpuacct); h != nil {
		nanoseconds, _ := readNumber(filepath.Join(dir, "cpuacct.usage"))
		return time.Duration(nanoseconds)
	}
	var u isolation.Usage
	_ = i.cpuUsage(g, &u)
	return cpuTimeOf(&u)
}

func cpuTimeOf(u *isolation.Usage) time.Duration {
	return time.Duration((u.CPUUser + u.CPUSystem) * float64(time.Second))
}

// Totals returns the cpu time and the peak memory, in bytes, of a container until its Cleanup. The
// peak includes the page cache, as the limit does. What the kernel does not count is zero.
func (i *Isolator) Totals(container string) (cpuTime time.Duration, peakMemory uint64) {
	g := i.group(container)
	cpuTime = i.cpuTime(g)
	if dir, h := g.dir(memory); h != nil {
		peakMemory, _ = readNumber(filepath.Join(dir, memoryFiles[h.version].peak)) // version 2 has it since Linux 5.19
	}
	return cpuTime, peakMemory
}

// isUnlimited reports whether a bound on memory is none. Version 1 says so by a number near the highest.
func isUnlimited(bytes uint64, version int) bool {
	return bytes == unlimited || version == 1 && bytes > 1<<62
}

// How close to each other the cpu time and the moment that it is of are read, and how often that is tried where something comes between.
const (
	momentTime  = time.Millisecond
	momentTries = 10
)

// cpuUsageNow reads the cpu time and when that was, halfway at worst.
func (i *Isolator) cpuUsageNow(g group, u *isolation.Usage) error {
	for try := 1; ; try++ {
		before := time.Now()
		if err := i.cpuUsage(g, u); err != nil {
			return err
		}
		if took := time.Since(before); took <= momentTime || try == momentTries {
			u.At = before.Add(took / 2)
			return nil
		}
	}
}

func (i *Isolator) cpuUsage(g group, u *isolation.Usage) error {
	if dir, h := g.dir(cpuacct); h != nil {
		all, err := readNumber(filepath.Join(dir, "cpuacct.usage"))
		if err != nil {
			return err
		}
		user, err := readNumber(filepath.Join(dir, "cpuacct.usage_user"))
		if err != nil {
			return err
		}
		system, err := readNumber(filepath.Join(dir, "cpuacct.usage_sys"))
		u.CPUUser, u.CPUSystem = shares(float64(all)/1e9, float64(user), float64(system))
		return err
	}
	for _, h := range i.hierarchies {
		if h.version == 2 {
			t, err := readTable(filepath.Join(g.in(h), "cpu.stat"))
			u.CPUUser, u.CPUSystem = float64(t["user_usec"])/1e6, float64(t["system_usec"])/1e6
			return err
		}
	}
	return nil
}

// shares divides the cpu time that a container has used between its programs and the kernel. Version 1 counts the parts by the ticks of the clock that
// found them at work, which is 7 % off for a container that is stopped in each period; only the sum is exact. Version 2 does the same by itself.
func shares(all, user, system float64) (float64, float64) {
	if user+system == 0 {
		return all, 0
	}
	part := all * user / (user + system)
	return part, all - part
}

func (i *Isolator) memoryUsage(g group, u *isolation.Usage) error {
	dir, h := g.dir(memory)
	if h == nil {
		return nil
	}
	name := memoryFiles[h.version]
	var err error
	if u.MemoryBytes, err = readNumber(filepath.Join(dir, name.usage)); err != nil {
		return err
	}
	bounded := dir
	if g.shared {
		bounded = filepath.Dir(dir)
	}
	if u.MemoryLimit, err = readNumber(filepath.Join(bounded, name.limit)); err != nil {
		return err
	}
	if isUnlimited(u.MemoryLimit, h.version) {
		u.MemoryLimit = 0
	}
	t, err := readTable(filepath.Join(dir, "memory.stat"))
	u.RSS = t[map[int]string{1: "rss", 2: "anon"}[h.version]]
	// Unlike "cache" and "file", these leave out tmpfs and locked pages, which cannot be dropped.
	u.CacheBytes = t["active_file"] + t["inactive_file"] + t["slab_reclaimable"]
	if h.version == 1 {
		// Version 1 does not separate cached names and inodes from other kernel memory, which is
		// usually small. A kernel that does not count its memory may lack the file.
		kernel, _ := readNumber(filepath.Join(dir, "memory.kmem.usage_in_bytes"))
		u.CacheBytes = t["total_active_file"] + t["total_inactive_file"] + kernel
	}
	return err
}
