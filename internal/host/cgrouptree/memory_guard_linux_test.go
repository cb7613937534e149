package cgrouptree

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/vm"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

var hundredJumps = flag.Bool("hundred-jumps", false, "let the owner's memory jump 100 times, also in the virtual machine")

// keeping is a shell line that takes so many MiB, runs another line, and keeps them until that has ended.
func keeping(mebibytes int, then string) string {
	return fmt.Sprintf("dd if=/dev/zero bs=%dM count=1 2>/dev/null | { dd bs=1 count=1 >/dev/null 2>&1; %s; }", mebibytes, then)
}

// preemptOften has the scheduler choose again and again until the test ends, as on a busy machine. A
// borrower then often loses the processor while it frees its memory.
func preemptOften(t *testing.T, every time.Duration) {
	var wg sync.WaitGroup
	wg.Go(func() {
		pause := syscall.NsecToTimespec(int64(every))
		for t.Context().Err() == nil {
			_ = syscall.Nanosleep(&pause, nil) // time.Sleep takes a millisecond at least
		}
	})
	t.Cleanup(wg.Wait)
}

func rootFile(i *Isolator, name string) string {
	return filepath.Join(i.with(memory).mount, i.cfg.Root, name)
}

func awaitMargin(t *testing.T, i *Isolator, wanted bool) {
	version := i.with(memory).version
	testenv.Eventually(t, fmt.Sprint("Root has a margin: ", wanted), func() bool {
		raised := readFirst(t, rootFile(i, memoryFiles[version].limit)) != uint64(i.cfg.TotalMemory)
		if version == 1 {
			return raised == wanted
		}
		return raised == wanted && wanted == (readFirst(t, rootFile(i, "memory.high")) != unlimited)
	})
}

// jump has an owner go from 10 to 95 % of all memory at once, while borrowers hold half of it. No slave
// evicts them. The owner keeps that memory until the borrowers are gone, and Root has its own limit again.
func jump(t *testing.T, times, total int) {
	i, l := lenderOf(t, total)
	require.NoError(t, l.Limit(uint64(total)*mebi*2/3))
	for n := range times {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			borrowers := map[string]*task{}
			count, line := 1+n%2, onOneCore()
			if n%10 >= 8 { // busy borrowers are last in line for the processor
				line += "{ " + spinning + "; } & "
			}
			for k := range count {
				name, request := fmt.Sprint("borrower", n, "-", k), fmt.Sprint("cpus:1;mem:", total*2/3/count)
				borrowers[name] = run(t, i, borrowerSpec(name, request, line+holding(total/2/count)))
			}
			awaitUse(t, l, "the borrowers hold their memory", func(u LentUse) bool { return u.BorrowerMemory >= u.TotalMemory/2 })
			awaitMargin(t, i, true)
			preemptOften(t, time.Duration(100+n%5*50)*time.Microsecond)

			name := fmt.Sprint("owner", n)
			line = onOneCore() + keeping(total/10, keeping(total*85/100, "echo jumped; sleep 1000"))
			owner := run(t, i, shellSpec(name, fmt.Sprint("cpus:1;mem:", total), line))
			requireAlive := func() {
				kills, err := readTable(i.file(t, name, memory, "memory.oom_control"))
				require.NoError(t, err)
				require.Zero(t, kills["oom_kill"], "the kernel has killed the owner")
			}
			testenv.Eventually(t, "the owner has jumped", func() bool {
				requireAlive()
				return strings.Contains(owner.output(), "jumped")
			})
			for name, borrower := range borrowers {
				require.Error(t, borrower.wait(t))
				require.Equal(t, offer.ReasonContainerPreempted, endOf(t, i, name).Reason)
				require.NoError(t, i.Cleanup(ctx, name))
			}
			awaitMargin(t, i, false)
			requireAlive()
			awaitUse(t, l, "the owner has its memory", func(u LentUse) bool { return u.OwnerMemory >= u.TotalMemory*93/100 })
		})
	}
}

func TestLender_OwnerSurvivesAJump(t *testing.T) { jump(t, 2, lendingTotal) }

func needsHundredJumps(t *testing.T) {
	if !*hundredJumps && !vm.Inside() {
		t.Skip("needs -hundred-jumps")
	}
}

func TestLender_OwnerSurvives100Jumps(t *testing.T) {
	needsHundredJumps(t)
	jump(t, 100, lendingTotal)
}

// Here the borrowers hold much more than the margin, so the guard must be in time.
func TestLender_OwnerSurvivesLargeJumps(t *testing.T) {
	needsHundredJumps(t)
	if vm.Inside() {
		jump(t, 10, 480)
	} else {
		jump(t, 100, 960)
	}
}

func TestLendingJumpsOnAKernelOfItsOwn(t *testing.T) {
	needsHundredJumps(t)
	for _, name := range []string{"TestLender_OwnerSurvives100Jumps", "TestLender_OwnerSurvivesLargeJumps"} {
		t.Run(name, func(t *testing.T) { vm.Run(t, "^"+name+"$", "dd") })
	}
}

func TestLender_EvictsNoMoreThanItMust(t *testing.T) {
	i, l := realLender(t)
	run(t, i, borrowerSpec("small", "cpus:1;mem:32", holding(8)))
	large := run(t, i, borrowerSpec("large", "cpus:1;mem:48", holding(40)))
	awaitUse(t, l, "the borrowers hold their memory", func(u LentUse) bool { return u.BorrowerMemory >= 48*mebi })
	awaitMargin(t, i, true)
	run(t, i, shellSpec("owner", "cpus:1;mem:96", holding(56)))
	require.Error(t, large.wait(t))
	awaitUse(t, l, "the owner has its memory", func(u LentUse) bool {
		return u.OwnerMemory >= 56*mebi && u.BorrowerMemory < 16*mebi
	})
	require.Equal(t, offer.ReasonContainerPreempted, endOf(t, i, "large").Reason)
	_, evicted := i.evicted.Load(i.name("small"))
	require.False(t, evicted)
}

// The margin and memory.high must not outlast the guard: nothing would end the slowdown of owners.
func TestLender_LeavesNoMargin(t *testing.T) {
	for _, crash := range []bool{false, true} {
		t.Run(fmt.Sprint("crash=", crash), func(t *testing.T) {
			i, l := realLender(t)
			run(t, i, borrowerSpec("borrower", "cpus:1;mem:32", "exec sleep 1000"))
			awaitMargin(t, i, true)
			if crash {
				guard := i.guard.Swap(nil)
				guard.cancel()
				guard.wg.Wait()
				next, err := New(i.cfg)
				require.NoError(t, err)
				require.NoError(t, next.Recover(ctx, []isolation.Recovered{{Spec: borrowerSpec("borrower", "cpus:1;mem:32", "")}}))
			} else {
				l.Close()
			}
			awaitMargin(t, i, false)
		})
	}
}

func TestMarginOf_FitsAnEnclosingLimit(t *testing.T) {
	parent := t.TempDir()
	root := filepath.Join(parent, "root")
	require.NoError(t, os.WriteFile(filepath.Join(parent, "cgroup.procs"), nil, 0o644))
	for limit, want := range map[string]uint64{"max": maxMargin, number(1064 * mebi): 32 * mebi, number(900 * mebi): 0} {
		require.NoError(t, os.WriteFile(filepath.Join(parent, "memory.max"), []byte(limit), 0o644))
		require.Equal(t, want, marginOf(root, 1000*mebi), limit)
	}
}
