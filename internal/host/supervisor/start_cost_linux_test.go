package supervisor

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// The budgets of a start are 5 % above what it takes. Raising one needs its reason in the commit.
const (
	// Of the thread that makes the container's namespaces and mounts, on cgroup v1. Version 2 needs fewer.
	mountingCalls = 248
	// Of the child between fork and exec, for a job with a directory and two files.
	childCalls = 126
	// Page faults of a task and of such a job, in percent of those of their program alone. They reach 103.
	faultsPercent = 108
)

// costRounds is how many starts are counted. Noise only adds, so the least is the cost.
const costRounds = 7

func TestStartCost_PageFaults(t *testing.T) {
	t.Parallel()
	b := newApart(t, namespace.Config{})
	faults := func(stat string) int {
		fields := strings.Fields(stat)
		minor, err := strconv.Atoi(fields[9])
		require.NoError(t, err)
		major, err := strconv.Atoi(fields[11])
		require.NoError(t, err)
		return minor + major
	}

	program, err := exec.LookPath("cat") // a search in the child would add faults on older kernels
	require.NoError(t, err)

	alone, plain, job := math.MaxInt, math.MaxInt, math.MaxInt
	for n := range 3 * costRounds { // random addresses vary the count by a few
		cat := exec.Command(program, "/proc/self/stat")
		cat.Env = []string{"LANG=C.UTF-8"} // as for tasks
		stat, err := cat.Output()
		require.NoError(t, err)
		alone = min(alone, faults(string(stat)))

		s := b.spec(fmt.Sprint("plain", n), "")
		s.Command = &offer.Command{Value: program, Arguments: []string{"cat", "/proc/self/stat"}}
		plain = min(plain, faults(b.run(s)))

		s = b.job(fmt.Sprint("job", n), "", "out", "out", program, "/proc/self/stat")
		s.Command.Arguments[1] = s.Sandbox
		b.run(s)
		job = min(job, faults(b.output(s.Container, "out")))
	}
	t.Logf("page faults: %d alone, %d as a task, %d as a job", alone, plain, job)
	require.LessOrEqual(t, max(plain, job), alone*faultsPercent/100)
}

// uncounted are the calls of Go's runtime and the C library, which vary with the load, and those for
// capabilities, which vary with the kernel.
var uncounted = regexp.MustCompile(`^(futex|nanosleep|clock_nanosleep|sched_yield|epoll_|rt_sigreturn|rt_sigprocmask|tgkill|getpid|` +
	`mmap|munmap|madvise|mprotect|brk|clock_gettime|restart_syscall|prctl\(PR_CAPBSET_DROP|prctl\(PR_SET_VMA|---|\+\+\+)|ERESTART|EINTR`)

// callsBetween returns the counted calls of a thread's trace from the first line that begins with from,
// until the nth that begins with to.
func callsBetween(trace, from, to string, nth int) (calls []string) {
	for line := range strings.Lines(trace) {
		if len(calls) == 0 && !strings.HasPrefix(line, from) || uncounted.MatchString(line) {
			continue
		}
		calls = append(calls, line)
		if strings.HasPrefix(line, to) {
			nth--
		}
		if nth == 0 {
			return calls
		}
	}
	return nil
}

func TestStartCost_SystemCalls(t *testing.T) {
	testenv.Programs(t, "strace")
	if !inOwnMounts(t) {
		return
	}
	cg, err := cgrouptree.New(cgrouptree.Config{Root: "meros-test-cost", Slave: fmt.Sprint(os.Getpid())})
	require.NoError(t, err)
	b := newBench(t)
	const sandboxes, links = "/var/lib/sandboxes", "/var/lib/links" // not in /tmp, which tasks would then share
	require.NoError(t, os.Mkdir(sandboxes, 0o755))
	require.NoError(t, os.Mkdir(links, 0o755))
	b.base = sandboxes
	ns, err := namespace.New(namespace.Config{Sandboxes: sandboxes})
	require.NoError(t, err)
	require.NoError(t, b.r.Close())
	b.r = New(Config{Dir: b.runtime, Isolation: isolation.Chain{process.New(process.Config{}), cg, ns,
		&planner{change: func(s *isolation.Spec, p *isolation.Plan) error {
			p.Namespaces.SandboxAt = filepath.Join(links, s.Container)
			p.Namespaces.Masked = []string{"/proc/keys", "/sys/firmware"} // kernels differ in which others exist
			p.Namespaces.ReadOnly = []string{"/proc/sys"}
			return nil
		}}}})
	require.NoError(t, b.r.Open(nil, func(ev isolation.Event) { b.events <- ev }))
	supervisor := b.supervisorOf(b.running("first"))

	traces := t.TempDir()
	strace := exec.Command("strace", "-ff", "-qq", "-o", traces+"/t", "-p", strconv.Itoa(supervisor))
	require.NoError(t, strace.Start())
	testenv.Eventually(t, "strace has attached", func() bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", supervisor))
		return !strings.Contains(string(status), "TracerPid:\t0\n")
	})
	for n := range costRounds {
		b.run(b.job(fmt.Sprint(n), "/", "/var/lib/out", "/var/lib/err", "/bin/true"))
	}
	require.NoError(t, strace.Process.Signal(os.Interrupt))
	_ = strace.Wait() // it dies of the signal
	b.r.Kill("first", true)
	b.exited("first")

	fewest := func(from, to string, nth int) (least []string) {
		files, err := filepath.Glob(traces + "/t.*")
		require.NoError(t, err)
		for _, file := range files {
			trace, err := os.ReadFile(file)
			require.NoError(t, err)
			if calls := callsBetween(string(trace), from, to, nth); calls != nil && (least == nil || len(calls) < len(least)) {
				least = calls
			}
		}
		require.NotEmpty(t, least, "no thread makes the calls from %s to %s", from, to)
		return least
	}
	mounting := fewest("unshare(CLONE_NEWNS|", "clone", 2) // the first is init
	child := fewest("dup3(", `execve("/bin/true"`, 1)
	t.Logf("system calls: %d to mount, %d in the child", len(mounting), len(child))
	require.LessOrEqual(t, len(mounting), mountingCalls, strings.Join(mounting, ""))
	require.LessOrEqual(t, len(child), childCalls, strings.Join(child, ""))
}
