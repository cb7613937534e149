package command

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestWhatTasksAreHeldByIsChosenByAFlag(t *testing.T) {
	t.Parallel()
	dir := folder(t)
	for want, args := range map[string][]string{
		`--isolation "process,jail": must be of process, gpu, cgroup`:             {"--isolation", "process,jail"},
		`--isolation "process,process": must not list a name twice`:               {"--isolation", "process", "--isolation", "process"},
		`--isolation "cgroup": must include process, which starts the task`:       {"--isolation", "cgroup"},
		`--isolation "process,namespace": must include bridge, for --bridge`:      {"--isolation", "process,namespace", "--bridge", "172.30.0.0/16"},
		`--isolation "process": must include namespace, for --host-volumes`:       {"--isolation", "process", "--host-volumes", "/"},
		`--show-path "/no/such": must be a file or directory that exists`:         {"--show-path", "/no/such,ro"},
		`--hide-path "/": must be below the root directory`:                       {"--hide-path", "/"},
		`--cgroup-root "../x": must be a path relative to the cgroup mount point`: {"--cgroup-root", "../x"},
		`--task-processes "-1": must be zero or more`:                             {"--task-processes", "-1"},
		`--task-disk "-1": must be 0 or more`:                                     {"--task-disk", "-1"},
		`--keep-deleted-volumes "-1s": must be 0 or more`:                         {"--keep-deleted-volumes", "-1s"},
		`--min-free-disk "-1": must be 0 or more`:                                 {"--min-free-disk", "-1"},
		`--total-task-mem "-2": must be from 1`:                                   {"--total-task-mem", "-2"},
		`--disk-headroom "1.5": must be at most 1`:                                {"--disk-headroom", "1.5"},
		`--ready-supervisors "-1": must be 0 or more`:                             {"--ready-supervisors", "-1"},
		`--sandbox-age "-1s": must be more than zero`:                             {"--sandbox-age", "-1s"},
	} {
		_, errs, code := runMeros(t, append([]string{"slave", "--listen", "127.0.0.1:0", "--master", "127.0.0.1:1", "--work-dir", dir}, args...)...)
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, want)
	}
	_, errs, code := runMeros(t, "dev", "--isolation", "jail")
	require.Equal(t, 2, code, errs)
	require.Contains(t, errs, `--isolation "jail": must be of process, gpu, cgroup`)
}

func TestATaskOverItsMemoryFailsWithTheNumbers(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	dir, addresses := folder(t), reservePorts(t, 2)
	dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--listen", addresses[0], "--slave-listen", addresses[1], "--resources", "cpus:1;mem:64",
		"--isolation", "process,cgroup")
	_, errs, code := runMeros(t, "run", "--master", addresses[0], "--cpus", "0.5", "--mem", "32", "--", "sh", "-c",
		"head -c 100000000 /dev/zero | tail -c 99000000 | wc -c; exec sleep 1000")
	require.NotZero(t, code)
	require.Contains(t, errs, "memory limit of 32.0 MiB exceeded: maximum usage ")
	require.Contains(t, dev.said(), "  isolated  cpu and memory, user")
	dev.signal(syscall.SIGTERM)
	require.Zero(t, dev.exit())
}

func TestATaskOverItsDiskFailsWithTheNumbers(t *testing.T) {
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 2)
	dev := startNode(t, dir, "dev", "dev", "--listen", addresses[0], "--slave-listen", addresses[1], "--resources", "cpus:1;mem:64;disk:64",
		"--isolation", "process,disk,ports", "--work-dir", dir+"/work")
	_, errs, code := runMeros(t, "run", "--master", addresses[0], "--cpus", "0.5", "--mem", "32", "--disk", "2", "--", "sh", "-c",
		"head -c 4194304 /dev/zero > data; exec sleep 1000")
	require.NotZero(t, code)
	require.Contains(t, errs, "disk limit of 2.0 MiB exceeded: the sandbox holds ")
	require.Contains(t, errs, "(REASON_CONTAINER_LIMITATION_DISK)")
	require.Regexp(t, `  isolated  .*disk space`, dev.said())
	dev.signal(syscall.SIGTERM)
	require.Zero(t, dev.exit())
}
