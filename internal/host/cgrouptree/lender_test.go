package cgrouptree

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/vm"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// lendingTotal is the memory of all containers in these tests, in MiB. The owner requests all of it.
const lendingTotal = 96

func TestLendingOnAKernelOfItsOwn(t *testing.T) {
	tests := []string{"TestLender_OwnerSurvivesAJump", "TestLender_LeavesNoMargin", "TestLender_EvictsNoMoreThanItMust",
		"TestLender_MeasuresAndLimits", "TestLender_OwnLimitIsAFailure",
		"TestLender_RecoveryProtectsOwners", "TestLender_KilledBorrowerIsNotStarved",
		"TestLender_ServiceKeepsItsLatency", "TestBurstCPU_UsesAnIdleCore"}
	vm.Run(t, "^("+strings.Join(tests, "|")+")$", "dd")
}

func realLender(t *testing.T) (*Isolator, *Lender) { return lenderOf(t, lendingTotal) }

func lenderOf(t *testing.T, mebibytes int) (*Isolator, *Lender) {
	i := real(t, func(c *Config) { c.TotalMemory = int64(mebibytes) * mebi })
	l, err := NewLender(i)
	require.NoError(t, err)
	t.Cleanup(l.Close)
	return i, l
}

func shellSpec(container, resources, line string) *isolation.Spec {
	return &isolation.Spec{Container: container, Resources: resource.Must(resources), Command: &offer.Command{Value: line}}
}

func borrowerSpec(container, resources, line string) *isolation.Spec {
	spec := shellSpec(container, resources, line)
	spec.Resources, spec.Borrowed = offer.AsLoan(spec.Resources), true
	return spec
}

// holding is a shell line that keeps so many MiB of memory.
func holding(mebibytes int) string {
	return fmt.Sprintf("dd if=/dev/zero bs=%dM count=1 2>/dev/null | sleep 1000", mebibytes)
}

// onOneCore begins a shell line whose processes all run on the same processor.
func onOneCore() string {
	if vm.Inside() {
		return ""
	}
	return `taskset -pc "$(taskset -pc $$ | grep -o '[0-9]*$')" $$ >/dev/null || exit; `
}

func awaitUse(t *testing.T, l *Lender, what string, done func(LentUse) bool) {
	testenv.Eventually(t, what, func() bool {
		use, err := l.Measure()
		require.NoError(t, err)
		return done(use)
	})
}

// endOf returns the limitation of a container that was killed for memory.
func endOf(t *testing.T, i *Isolator, container string) isolation.Limitation {
	over, cancel := context.WithCancel(ctx)
	cancel()
	l, err := i.Watch(over, container)
	require.NoError(t, err, "nothing was killed in %s", container)
	return l
}

func TestLender_MeasuresAndLimits(t *testing.T) {
	i, l := realLender(t)
	run(t, i, shellSpec("owner", "cpus:1;mem:64", holding(16)))
	run(t, i, borrowerSpec("borrower", "cpus:1;mem:48", holding(40)))
	awaitUse(t, l, "both are measured apart", func(u LentUse) bool {
		return u.OwnerMemory >= 16*mebi && u.OwnerMemory < 24*mebi && u.BorrowerMemory >= 40*mebi && u.TotalMemory == lendingTotal*mebi
	})
	cpuDir, _ := i.borrowers().dir(cpu)
	require.EqualValues(t, 1, readFirst(t, filepath.Join(cpuDir, "cpu.idle")))

	dir, h := i.borrowers().dir(memory)
	limit := filepath.Join(dir, memoryFiles[h.version].limit)
	require.NoError(t, l.Limit(64*mebi))
	require.EqualValues(t, 64*mebi, readFirst(t, limit))
	require.NoError(t, l.Limit(0))
	require.InDelta(t, 47*mebi, readFirst(t, limit), 5*mebi, "what is in use is not taken")
}

func TestLender_OwnLimitIsAFailure(t *testing.T) {
	i, l := realLender(t)
	require.NoError(t, l.Limit(64*mebi))
	require.Error(t, run(t, i, borrowerSpec("greedy", "cpus:1;mem:32", "exec "+filling(48))).wait(t))
	require.Equal(t, offer.ReasonContainerLimitationMemory, endOf(t, i, "greedy").Reason)
}

// An owner that began under a slave that did not lend has a raised score.
func TestLender_RecoveryProtectsOwners(t *testing.T) {
	first := real(t, func(c *Config) { c.TotalMemory = lendingTotal * mebi })
	owner, borrower := shellSpec("owner", "cpus:1;mem:32", "exec sleep 1000"), borrowerSpec("borrower", "cpus:1;mem:32", "exec sleep 1000")
	ownerPID, borrowerPID := run(t, first, owner).cmd.Process.Pid, run(t, first, borrower).cmd.Process.Pid
	require.NoError(t, writeOOMScore("/proc", ownerPID, 200))

	i, err := New(first.cfg)
	require.NoError(t, err)
	l, err := NewLender(i)
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, i.Recover(ctx, []isolation.Recovered{{Spec: owner, PID: ownerPID}, {Spec: borrower, PID: borrowerPID}}))
	require.Equal(t, []int{0, borrowerOOMScore}, []int{oomScoreOf("/proc", ownerPID), oomScoreOf("/proc", borrowerPID)})
	require.True(t, i.group("borrower").borrows())
	_, err = l.Measure()
	require.NoError(t, err)
}

// A process needs cpu time to give its memory back, and owners that need the memory are likely busy. The
// wait is measured in the owner's cpu time. That also passes while this process stalls, so a long wait is
// measured again.
func TestLender_KilledBorrowerIsNotStarved(t *testing.T) {
	testenv.Root(t)
	starves := func(kill func(*Isolator) error) bool {
		waited := starvedAfter
		for n := 0; n < 3 && waited >= starvedAfter; n++ {
			t.Run(strconv.Itoa(n), func(t *testing.T) { waited = killBesideABusyOwner(t, kill) })
		}
		return waited >= starvedAfter
	}
	require.False(t, starves(func(i *Isolator) error { return i.Kill(ctx, "evicted") }))
	if *plantedBugs {
		require.True(t, starves(onlySignal), "the check misses the planted bug")
	}
}

// How long a signalled borrower waits is up to the kernel's scheduler, so only the soak asks.
var plantedBugs = flag.Bool("planted-bugs", false, "check that the test of a killed borrower catches a planted bug")

const starvedAfter = 500 * time.Millisecond

// onlySignal is a planted bug: a kill that gives the borrower no cpu time to end.
func onlySignal(i *Isolator) error {
	pids, err := i.group("evicted").processes()
	for _, pid := range pids {
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill()
		}
	}
	return err
}

// killBesideABusyOwner kills a borrower, and returns how long the owner has run until its memory was
// free. It stops measuring at starvedAfter.
func killBesideABusyOwner(t *testing.T, kill func(*Isolator) error) time.Duration {
	i, l := realLender(t)
	run(t, i, borrowerSpec("evicted", "cpus:1;mem:80", onOneCore()+holding(64)))
	awaitUse(t, l, "the borrower holds its memory", func(u LentUse) bool { return u.BorrowerMemory >= 64*mebi })
	run(t, i, borrowerSpec("other", "cpus:1;mem:32", onOneCore()+spinning))
	run(t, i, shellSpec("owner", "cpus:2;mem:32", onOneCore()+spinning))
	owner := i.group("owner")
	testenv.Eventually(t, "the owner is busy", func() bool { return i.cpuTime(owner) > 50*time.Millisecond })

	before := i.cpuTime(owner)
	killed := make(chan error, 1)
	go func() { killed <- kill(i) }()
	awaitUse(t, l, "the memory is free, or the borrower has starved", func(u LentUse) bool {
		return u.BorrowerMemory < 16*mebi || i.cpuTime(owner)-before >= starvedAfter
	})
	waited := i.cpuTime(owner) - before
	t.Logf("the owner has run for %v since the kill", waited)

	require.NoError(t, i.Kill(ctx, "owner")) // or the borrower's end could take seconds
	require.NoError(t, <-killed)
	require.NoError(t, i.Cleanup(ctx, "evicted"))
	dir, _ := i.borrowers().dir(cpu)
	require.EqualValues(t, 1, readFirst(t, filepath.Join(dir, "cpu.idle")), "the other borrower is idle again")
	return waited
}

func TestLender_ABorrowerThatDoesNotEndIsHurriedOnce(t *testing.T) {
	i, _ := realLender(t)
	dir, _ := i.borrowers().dir(cpu)
	isIdle := func() bool { return readFirst(t, filepath.Join(dir, "cpu.idle")) == 1 }
	run(t, i, borrowerSpec("stuck", "cpus:1;mem:32", "exec sleep 1000"))
	stuck := i.group("stuck")
	i.hurry(stuck)
	run(t, i, borrowerSpec("later", "cpus:1;mem:32", "exec sleep 1000"))
	require.False(t, isIdle(), "a start does not end the hurry")

	i.stopHurrying(stuck, false) // as its timer does
	i.hurry(stuck)
	require.True(t, isIdle())
}

func TestBurstCPU_LiftsOnlyTheImpliedLimit(t *testing.T) {
	i := &Isolator{cfg: Config{BurstCPU: true}}
	request := resource.Must("cpus:0.1;mem:64")
	implied := i.limitsIn(group{i: i}, request, nil)
	require.Equal(t, []uint64{unlimited, 64 * mebi}, []uint64{implied.quota, implied.hard})
	require.EqualValues(t, period/10, i.limitsIn(group{i: i}, request, []offer.Limit{{Name: resource.CPUs, Amount: 100}}).quota)
}

// The following tests measure time. The virtual machine's clock counts instructions, so its host's load
// does not matter.
func needsInstructionClock(t *testing.T) {
	if !vm.Inside() {
		t.Skip("runs in the virtual machine, from TestLendingOnAKernelOfItsOwn")
	}
}

const spinning = "while :; do :; done"

// coreShare returns how much of a processor a container uses over half a second.
func coreShare(i *Isolator, container string) float64 {
	began, before := time.Now(), i.cpuTime(i.group(container))
	time.Sleep(500 * time.Millisecond)
	return (i.cpuTime(i.group(container)) - before).Seconds() / time.Since(began).Seconds()
}

func TestBurstCPU_UsesAnIdleCore(t *testing.T) {
	needsInstructionClock(t)
	i := real(t, func(c *Config) { c.BurstCPU = true })
	run(t, i, shellSpec("small", "cpus:0.101;mem:32", spinning))
	alone := coreShare(i, "small")
	run(t, i, shellSpec("neighbour", "cpus:0.9;mem:32", spinning))
	kept := coreShare(i, "neighbour") / 0.9
	t.Logf("the small task gets %.3f of an idle core; its neighbour keeps %.3f of its request", alone, kept)
	require.Greater(t, alone, 0.9)
	require.Greater(t, kept, 0.95)
}

const serviceVariable = "MEROS_TEST_SERVICE"

// serve is a service whose requests arrive every 3 ms, and cost about a third of that. It prints their p99
// latency in nanoseconds.
func serve() {
	_, _ = os.Stdin.Read(make([]byte, 1)) // it is in its cgroups now
	latencies, began := make([]time.Duration, 300), time.Now()
	sum := uint64(1)
	for n := range latencies {
		arrival := began.Add(time.Duration(n+1) * 3 * time.Millisecond)
		time.Sleep(time.Until(arrival))
		for range 200_000 {
			sum = sum*31 + 7
		}
		latencies[n] = time.Since(arrival)
	}
	slices.Sort(latencies)
	fmt.Println(int64(latencies[len(latencies)*99/100]), sum)
}

func serviceP99(t *testing.T, i *Isolator, container string) time.Duration {
	require.NoError(t, i.Prepare(ctx, shellSpec(container, "cpus:1;mem:64", ""), &isolation.Plan{}))
	defer func() { require.NoError(t, i.Cleanup(ctx, container)) }()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd, out := exec.Command(self), &strings.Builder{}
	cmd.Env, cmd.Stdout = []string{serviceVariable + "=1"}, out
	gate, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	require.NoError(t, i.Attach(ctx, container, cmd.Process.Pid))
	require.NoError(t, gate.Close())
	require.NoError(t, cmd.Wait())
	p99, err := strconv.Atoi(strings.Fields(out.String())[0])
	require.NoError(t, err)
	return time.Duration(p99)
}

func TestLender_ServiceKeepsItsLatency(t *testing.T) {
	needsInstructionClock(t)
	i, _ := realLender(t)
	alone := serviceP99(t, i, "alone")
	for _, name := range []string{"a", "b", "c", "d"} {
		run(t, i, borrowerSpec(name, "cpus:1;mem:32", spinning))
	}
	beside := serviceP99(t, i, "beside")
	t.Logf("p99 %v alone, %v beside four busy borrowers, which have used %v", alone, beside, i.cpuTime(i.borrowers()))
	require.Greater(t, i.cpuTime(i.borrowers()), 300*time.Millisecond)
	require.Less(t, beside.Seconds(), 1.2*alone.Seconds())
}
