package command

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestRunCopiesOutputByteForByte(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	c.awaitSlaves()
	copied := filepath.Join(openFolder(t), "copy")
	out, errs, code := runMeros(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c",
		"echo to stderr >&2; head -c 5000000 /dev/urandom | tee "+copied+"; echo at the end >&2")...)
	require.Zero(t, code, errs)
	want, err := os.ReadFile(copied)
	require.NoError(t, err)
	require.Len(t, want, 5_000_000)
	require.True(t, bytes.Equal(want, []byte(out)), "%d bytes came", len(out))
	require.Equal(t, "to stderr\nat the end\n", errs)

	out, errs, code = runMeros(t, c.args("run", "--cpus", "0.1", "--mem", "32", "-e", "A=1 2", "--env", "B=x=y", "--on", "hostname=slave-1", "--on", "rack=slave-1",
		"--", "sh", "-c", `printf '%s|%s' "$A" "$B"`)...)
	require.Zero(t, code, errs)
	require.Equal(t, "1 2|x=y", out)

	for _, program := range []string{"/no/such/program", "no-such-program"} {
		out, errs, code = runMeros(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--", program)...)
		require.Equal(t, 1, code)
		require.Empty(t, out)
		require.Equal(t, 1, strings.Count(errs, "\n"), errs)
		require.Contains(t, errs, program)
	}
}

func TestAnInterruptKillsTheCommandAndTwoLeaveItAlone(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	for signal, status := range map[syscall.Signal]int{syscall.SIGINT: 130, syscall.SIGTERM: 143} {
		p := background(t, c.args("run", "--name", "patient", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "echo ready; exec sleep 1000")...)
		testenv.Eventually(t, "it runs", func() bool { return p.stdout.String() == "ready\n" })
		require.NoError(t, p.cmd.Process.Signal(signal))
		require.Equal(t, status, p.wait(), p.stderr.String())
		require.Contains(t, p.stderr.String(), "killing the command")
		testenv.Eventually(t, "it is gone", func() bool { return c.running("patient") == 0 })
	}

	// A command that waits for an offer is not there to be killed.
	p := background(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--on", "rack=nowhere", "--", "true")...)
	testenv.Eventually(t, "it says what it waits for", func() bool { return strings.Contains(p.stderr.String(), "waiting for an offer") })
	require.Regexp(t, `rack=nowhere; the last one had cpus:\S+, on \S+`, p.stderr.String())
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGINT))
	require.Equal(t, 130, p.wait())

	// One that takes its time after the first interrupt is left behind by the second, and ends when the failover timeout is over.
	p = background(t, c.args("run", "--name", "stubborn", "--failover-timeout", "100ms", "--cpus", "0.1", "--mem", "32", "--",
		"sh", "-c", "trap '' TERM; echo ready; while :; do sleep 0.1; done")...)
	testenv.Eventually(t, "it runs", func() bool { return p.stdout.String() == "ready\n" })
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGINT))
	testenv.Eventually(t, "the interrupt is heard", func() bool { return strings.Contains(p.stderr.String(), "killing the command") })
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGINT))
	require.Equal(t, -1, p.wait())
	require.Equal(t, syscall.SIGINT, p.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal())
	testenv.Eventually(t, "it is gone", func() bool {
		return c.running("stubborn") == 0 && len(harness.ProcessesOf(filepath.Join(c.dir, "slave-1")+"/")) == 0
	})
}

func TestACommandUsesWhatIsReservedForItsRole(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 0)
	startNode(t, c.dir, "slave", "slave", "--listen", reservePorts(t, 1)[0], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave"),
		"--resources", "cpus(web):1;mem(web):64;cpus:0.5;mem:64")
	out, errs, code := runMeros(t, c.args("run", "--role", "web", "--cpus", "1.5", "--mem", "100", "--", "echo", "hi")...)
	require.Zero(t, code, errs)
	require.Equal(t, "hi\n", out)

	p := background(t, c.args("run", "--role", "web", "--cpus", "2", "--mem", "32", "--", "true")...)
	testenv.Eventually(t, "it says what it was offered", func() bool { return strings.Contains(p.stderr.String(), "the last one had") })
	require.Contains(t, p.stderr.String(), "cpus(web):1")
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGINT))
	require.Equal(t, 130, p.wait())
}

func TestACommandWhoseOutputNobodyReadsIsEnded(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	read, write, err := os.Pipe()
	require.NoError(t, err)
	cmd := exec.Command(binary, c.args("run", "--name", "talker", "--failover-timeout", "1h", "--cpus", "0.1", "--mem", "32", "--", "yes")...)
	cmd.Stdout = write
	talker := harness.Background(t, cmd)
	require.NoError(t, write.Close())
	_, err = io.ReadFull(read, make([]byte, 1000))
	require.NoError(t, err)
	require.NoError(t, read.Close())
	require.Equal(t, 128+int(syscall.SIGPIPE), harness.ExitCode(t, "the run", talker))
	require.Zero(t, c.running("talker"))

	// A disk that is full is no success either, even if the command has ended before it is known.
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Log("a full disk is not tried: ", err)
		return
	}
	defer full.Close()
	for _, how := range [][]string{{"--cpus", "0.1"}, {"-i", "--cpus", "0.1"}} {
		cmd := exec.Command(binary, c.args("run", append(how, "--mem", "32", "--", "sh", "-c", "cat; echo hi")...)...)
		var errs bytes.Buffer
		cmd.Stdout, cmd.Stderr = full, &errs
		require.Error(t, cmd.Run())
		require.Equal(t, 1, cmd.ProcessState.ExitCode(), errs.String())
		require.Contains(t, errs.String(), "the output cannot be written: write /dev/stdout: no space left on device")
	}
}

func TestRunStreamsOnAfterTheSlaveWasKilled(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	dir := openFolder(t)
	gate := func(i int) string { return filepath.Join(dir, fmt.Sprint("gate-", i)) }
	script := "echo one"
	for i := range 2 {
		script += fmt.Sprintf("; while [ ! -e %s ]; do sleep 0.05; done; echo line %d", gate(i), i)
	}
	p := background(t, c.args("run", "--name", "steady", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", script+"; exit 7")...)
	testenv.Eventually(t, "the first line is here", func() bool { return p.stdout.String() == "one\n" })
	c.slaves[0].kill()
	require.NoError(t, os.WriteFile(gate(0), nil, 0o600)) // written while nobody serves it
	c.slaves[0].start()
	testenv.Eventually(t, "the second line is here", func() bool { return p.stdout.String() == "one\nline 0\n" })
	require.NoError(t, os.WriteFile(gate(1), nil, 0o600))
	require.Equal(t, 7, p.wait(), p.stderr.String())
	require.Equal(t, "one\nline 0\nline 1\n", p.stdout.String())
}

func TestACommandThatIsNotWellIsKilled(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	well := filepath.Join(openFolder(t), "well")
	require.NoError(t, os.WriteFile(well, nil, 0o600))
	p := background(t, c.args("run", "--name", "frail", "--cpus", "0.1", "--mem", "32", "--health-cmd", "test -e "+well, "--health-delay", "0",
		"--health-interval", "100ms", "--health-failures", "2", "--health-grace", "0", "--", "sleep", "1000")...)
	testenv.Eventually(t, "it is healthy", func() bool {
		tasks := c.tasks()
		return len(tasks) == 1 && tasks[0].Healthy != nil && *tasks[0].Healthy
	})
	table, errs, code := runMeros(t, c.args("tasks")...)
	require.Zero(t, code, errs)
	require.Contains(t, table, "TASK_RUNNING  healthy")
	require.NoError(t, os.Remove(well))
	require.Equal(t, 143, p.wait())
	require.Contains(t, p.stderr.String(), "meros: the command is unhealthy: health check: exit status 1\n")
	require.Contains(t, p.stderr.String(), "it failed its health check 2 times in a row, most recently with: exit status 1 (REASON_TASK_HEALTH_CHECK_STATUS_UPDATED)")
}

func TestRunSaysWhatTheCheckOfItsCommandComesTo(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	c.awaitSlaves()
	status := filepath.Join(openFolder(t), "status")
	say := func(code string) { // what is looked at is never half written
		require.NoError(t, os.WriteFile(status+".new", []byte(code), 0o644))
		require.NoError(t, os.Rename(status+".new", status))
	}
	say("3")
	p := background(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--check-cmd", "exit $(cat "+status+")", "--check-delay", "0",
		"--check-interval", "100ms", "--check-timeout", "1m", "--", "sh", "-c", "while [ ! -e "+status+".end ]; do sleep 0.1; done; exit 7")...)
	testenv.Eventually(t, "it says the first", func() bool {
		return strings.HasSuffix(p.stderr.String(), "meros: the check of the command: exit status 3\n")
	})
	say("0")
	testenv.Eventually(t, "it says the next", func() bool {
		return strings.HasSuffix(p.stderr.String(), "meros: the check of the command: exit status 0\n")
	})
	require.NoError(t, os.WriteFile(status+".end", nil, 0o644))
	require.Equal(t, 7, p.wait(), "a check only tells")
	said := strings.TrimSuffix(p.stderr.String(), "meros: the check of the command: no result\n") // of a look that the end has cut off
	require.Equal(t, 2, strings.Count(said, "\n"), said)

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	port := fmt.Sprint(taken.Addr().(*net.TCPAddr).Port)
	p = background(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--check-tcp", port, "--check-delay", "0", "--", "sleep", "1000")...)
	testenv.Eventually(t, "there is a connection", func() bool { return p.stderr.String() == "meros: the check of the command: connected\n" })
	p.end()
}

func TestACommandWithALeaseEndsWhenItsSlaveIsOutOfTouch(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	p := background(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--lease", "6s", "--", "sh", "-c", "echo ready; exec sleep 1000")...)
	testenv.Eventually(t, "it runs", func() bool { return p.stdout.String() == "ready\n" })
	c.masters[c.seeds].kill()
	testenv.Eventually(t, "it is gone", func() bool { return len(harness.ProcessesOf(filepath.Join(c.dir, "slave-1")+"/")) == 0 })
	c.masters[c.seeds].start()
	require.Contains(t, []int{1, 137}, p.wait(), "its end, as the slave tells it or the master")
	require.Contains(t, p.stderr.String(), "TASK_GONE: its lease ")
}

func TestRunSaysThatNoMasterAnswers(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	nobody := reservePorts(t, 2)
	p := background(t, "run", "--master", strings.Join(nobody, ","), "--", "true")
	testenv.Eventually(t, "it says what it waits for", func() bool { return strings.Contains(p.stderr.String(), "waiting for a master") })
	require.Contains(t, p.stderr.String(), nobody[0])
	require.Contains(t, p.stderr.String(), nobody[1])
	require.Contains(t, p.stderr.String(), "refused")
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGTERM))
	require.Equal(t, 143, p.wait())

	// With the master, the same run goes on: it may be started before its cluster.
	dir := folder(t)
	early := background(t, "run", "--master", nobody[0], "--cpus", "0.1", "--mem", "32", "--", "echo", "at last")
	testenv.Eventually(t, "it waits", func() bool { return strings.Contains(early.stderr.String(), "waiting") })
	startNode(t, dir, "master", "master", "--listen", nobody[0], "--work-dir", filepath.Join(dir, "m"))
	startNode(t, dir, "slave", "slave", "--listen", nobody[1], "--master", nobody[0], "--work-dir", filepath.Join(dir, "s"), "--resources", "cpus:1;mem:64")
	require.Zero(t, early.wait(), early.stderr.String())
	require.Equal(t, "at last\n", early.stdout.String())
}

func TestTasksAreListedAndFiltered(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	var runs []*backgroundRun
	for _, name := range []string{"first", "second"} {
		runs = append(runs, background(t, c.args("run", "--name", name, "--cpus", "0.1", "--mem", "32", "--", "sleep", "1000")...))
	}
	testenv.Eventually(t, "both run", func() bool { return c.running("first")+c.running("second") == 2 })
	tasks := c.tasks()
	require.Len(t, tasks, 2)
	require.NotEqual(t, tasks[0].FrameworkID, tasks[1].FrameworkID)

	of := list[taskRow](t, c.args("tasks", "--framework", tasks[0].FrameworkID)...)
	require.Equal(t, tasks[:1], of)
	require.Len(t, list[taskRow](t, c.args("tasks", "--state", "TASK_RUNNING")...), 2)
	require.Empty(t, list[taskRow](t, c.args("tasks", "--state", "TASK_FINISHED")...))
	out, errs, code := runMeros(t, c.args("tasks", "--state", "TASK_FINISHED", "--json")...)
	require.Zero(t, code, errs)
	require.Equal(t, "[]\n", out)
	_, errs, code = runMeros(t, c.args("tasks", "--state", "walking")...)
	require.Equal(t, 2, code)
	require.Contains(t, errs, "TASK_RUNNING")

	table, errs, code := runMeros(t, c.args("tasks")...)
	require.Zero(t, code, errs)
	lines := strings.Split(strings.TrimSpace(table), "\n")
	require.Equal(t, []string{"TASK", "NAME", "STATE", "HEALTH", "FRAMEWORK", "SLAVE"}, strings.Fields(lines[0]))
	require.Len(t, lines, 3)
	for i, task := range tasks {
		require.Equal(t, []string{task.ID, task.Name, "TASK_RUNNING", "-", task.FrameworkID, task.SlaveID}, strings.Fields(lines[1+i]))
	}
	for _, p := range runs {
		require.NoError(t, p.cmd.Process.Signal(syscall.SIGINT))
		require.Equal(t, 130, p.wait())
	}
}

func TestRunCountStartsAGangThatKnowsItsRanksAndHosts(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 2)
	gang := func(script string) (string, string, int) {
		return runMeros(t, c.args("run", "--count", "3", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", script)...)
	}
	// Each line is printed in two parts, and must arrive whole.
	out, errs, code := gang(`printf '%s of ' $MEROS_RANK; sleep 0.3; echo $MEROS_COUNT on $MEROS_HOSTS`)
	require.Zero(t, code, errs)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	slices.Sort(lines)
	require.Regexp(t, `^0 of 3 on slave-\d,slave-\d,slave-\d$`, lines[0])
	require.Equal(t, []string{lines[0], "1" + lines[0][1:], "2" + lines[0][1:]}, lines)

	_, errs, code = gang(`[ $MEROS_RANK = 1 ] && exit 7; exec sleep 1000`)
	require.Equal(t, 7, code, errs)
	require.Equal(t, "meros: rank 1: exited with status 7\n", errs)
	require.Zero(t, c.running("sh"))
}

func TestRunMaxTimeKillsTheCommand(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	_, errs, code := runMeros(t, c.args("run", "--max-time", "300ms", "--cpus", "0.1", "--mem", "32", "--", "sleep", "1000")...)
	require.NotZero(t, code)
	require.Contains(t, errs, "REASON_MAX_COMPLETION_TIME_REACHED")
}

func TestRunGPUsIsOfferedASlaveWithGPUs(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	startNode(t, c.dir, "slave", "slave", "--listen", reservePorts(t, 1)[0], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave"),
		"--resources", "cpus:1;mem:64;gpus:1")
	out, errs, code := runMeros(t, c.args("run", "--gpus", "1", "--mem", "32", "--", "echo", "hi")...)
	require.Zero(t, code, errs)
	require.Equal(t, "hi\n", out)
}

func TestRunEndsOnOneSIGTERMWhenItsSlaveIsGone(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	p := background(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "echo ready; exec sleep 1000")...)
	testenv.Eventually(t, "it runs", func() bool { return p.stdout.String() == "ready\n" })
	c.slaves[0].kill()
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGTERM))
	require.Equal(t, 143, p.wait())
	require.Contains(t, p.stderr.String(), "it is killed when the slave is back")
	c.slaves[0].start()
	testenv.Eventually(t, "the command is killed", func() bool {
		return !slices.ContainsFunc(slices.Collect(maps.Values(harness.ProcessesOf(filepath.Join(c.dir, "slave-1")+"/"))), func(name string) bool {
			return strings.Contains(name, "sleep")
		})
	})
}

func TestRunRefusesBadSchedulingFlags(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--count 0":                    `--count "0": must be from 1 to 1000`,
		"--count 1001":                 `--count "1001": must be from 1 to 1000`,
		"--count 2 -i --independent":   `--count "2": must be 1 with --stdin`,
		"--priority 1000001":           `--priority "1000001": must be from -1000000 to 1000000`,
		"--max-time -1s":               `--max-time "-1s": must be a time such as 90s`,
		"--gpus -1":                    `--gpus "-1": must be a whole number`,
		"--pull always":                `--pull "always": needs --image`,
		"--pull often --image nginx:1": `--pull "often": must be always, if-not-present or never`,
		"--mem 1X":                     `--mem "1X": must be a number of MB`,
		"--mpi --independent":          `--independent "true": must be false with --mpi`,
		"--mpi --network none":         `--network "none": must be host with --mpi`,
		"--mpi --image nginx:1 --args": `--mpi "true": needs the program`,
		"--on a/b=c":                   `--on "a/b=c": Field`,
	} {
		_, errs, code := runMeros(t, slices.Concat([]string{"run", "--master", reservePorts(t, 1)[0]}, strings.Fields(flags), []string{"--", "true"})...)
		require.Equal(t, 2, code, flags)
		require.Contains(t, errs, want)
	}
}

func TestRunPreemptsALowerPriorityWhichStartsOver(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	low := background(t, c.args("run", "--cpus", "2", "--mem", "32", "--", "sh", "-c", "echo started >&2; exec sleep 1000")...)
	starts := func() int { return strings.Count(low.stderr.String(), "started\n") }
	testenv.Eventually(t, "it runs", func() bool { return starts() == 1 })
	out, errs, code := runMeros(t, c.args("run", "--priority", "1", "--preempt", "--mem", "32", "--", "echo", "urgent")...)
	require.Zero(t, code, errs)
	require.Equal(t, "urgent\n", out)
	testenv.Eventually(t, "it runs again", func() bool { return starts() == 2 })
	require.Regexp(t, `preempted for .*"run echo".*; the command is queued again`, low.stderr.String())
	require.NoError(t, low.cmd.Process.Signal(syscall.SIGTERM))
	require.Equal(t, 143, low.wait())
}

func TestRunTheCommandsOfTheSchedulingPage(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	require.Regexp(t, `(?s)rank 1 of 2 on \S+,\S+\n.*part 2\n`, runPageOnTwoCPUs(t, "docs/scheduling.md"))
}

func TestRunTheCommandsOfTheSharingPage(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	require.Regexp(t, `(?s)crunch\n.*\nweb [^\n]*cpus:1;mem:512 [^\n]*guarantee.*report\n.*urgent\n.*now\n`, runPageOnTwoCPUs(t, "docs/sharing.md"))
}

// runPageOnTwoCPUs runs a page's commands in a new cluster, and returns their output.
func runPageOnTwoCPUs(t *testing.T, page string) string {
	dir, addresses := folder(t), reservePorts(t, 2)
	dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--listen", addresses[0], "--slave-listen", addresses[1], "--resources", "cpus:2;mem:1G")
	testenv.Eventually(t, "the cluster is there", func() bool { return strings.Contains(dev.said(), "meros run --master") })
	var output strings.Builder
	for _, line := range commandsOf(t, page) {
		rest, ok := strings.CutPrefix(line, "meros ")
		require.True(t, ok, line)
		output.WriteString(shell(t, fmt.Sprintf("timeout %d %s %s", int(testenv.Timeout.Seconds()), binary, rest), "MEROS_MASTER="+addresses[0]))
	}
	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
	return output.String()
}

func TestRun_IndependentCopiesAndTheInfeasibleWarning(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	c.awaitSlaves()
	// Four copies of one cpu take turns on two cpus.
	out, errs, code := runMeros(t, c.args("run", "--count", "4", "--independent", "--mem", "0.0625G", "--", "sh", "-c",
		`[ $MEROS_RANK = 1 ] && exit 7; echo $MEROS_RANK of $MEROS_COUNT`)...)
	require.Equal(t, 7, code, errs)
	require.ElementsMatch(t, []string{"0 of 4", "2 of 4", "3 of 4"}, strings.Split(strings.TrimSpace(out), "\n"))
	require.Contains(t, errs, "meros: copy 1: exited with status 7\n")
	require.Contains(t, errs, "meros: 1 of 4 copies failed\n")

	p := background(t, c.args("run", "--count", "3", "--independent", "--name", "some", "--", "sleep", "1000")...)
	testenv.Eventually(t, "two run", func() bool { return c.running("some") == 2 })
	p.end()
	testenv.Eventually(t, "they are gone", func() bool { return c.running("some") == 0 })

	p = background(t, c.args("run", "--mem", "1T", "--", "true")...)
	testenv.Eventually(t, "it warns", func() bool { return strings.Contains(p.stderr.String(), "warning: this can never start") })
	require.Contains(t, p.stderr.String(), "mem:1048576")
	p.end()
}

// awaitSlaves keeps `meros run` from reporting that it waits, for tests that check all it prints.
func (c *cluster) awaitSlaves() {
	testenv.Eventually(c.t, "the slaves have registered", func() bool { return len(c.slaveIDs()) == len(c.slaves) })
}
