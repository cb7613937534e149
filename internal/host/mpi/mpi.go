package mpi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/shellword"
)

// Program is the first argument of a member's command. The MPI program and its arguments follow.
const Program = "meros-mpi"

const (
	// joinTimeout is how long members wait for each other. One may have to pull an image first.
	joinTimeout = 15 * time.Minute
	// joinNotice is when a member says whom it waits for.
	joinNotice = 20 * time.Second
	// defaultSilence is how long a peer's host may be silent, unless MEROS_MPI_TIMEOUT is set.
	defaultSilence = time.Minute
	// stopTimeout is how long a daemon has between SIGTERM and SIGKILL.
	stopTimeout = 5 * time.Second
)

// A member is one task of the job.
type member struct {
	rank    int
	hosts   []string // by rank
	leader  string   // host:port
	key     string
	silence time.Duration
	dir     string // private to this member
	dialect dialect
}

// Main is the whole life of a member's process, and returns its exit status. The leader's is that of
// the job. The others return 0 unless they lose the leader or their daemon.
func Main(argv []string) int {
	// The task's stop signal goes to its process group, so Open MPI gets it without our help.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	status, err := run(ctx, argv)
	if ctx.Err() != nil {
		return 128 + int(syscall.SIGTERM)
	}
	if err != nil {
		noticef("%v", err)
	}
	return status
}

func noticef(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "meros: MPI: %s\n", fmt.Sprintf(format, args...))
}

func run(ctx context.Context, argv []string) (int, error) {
	m, err := readEnvironment(os.Getenv)
	if err != nil {
		return 2, err
	}
	if len(argv) == 0 {
		return 2, errors.New("no program is named")
	}
	_ = os.Unsetenv("MEROS_GROUP_KEY")
	if _, err := exec.LookPath("mpirun"); err != nil {
		return 127, fmt.Errorf("%s has no mpirun in PATH %s: install Open MPI (Debian: openmpi-bin) on every slave, or in the image", m.name(m.rank), os.Getenv("PATH"))
	}
	version, _ := exec.CommandContext(ctx, "mpirun", "--version").CombinedOutput() // a failure is in the output
	if m.dialect, err = dialectOf(string(version)); err != nil {
		return 127, fmt.Errorf("%s: %w", m.name(m.rank), err)
	}
	if _, err := exec.LookPath(argv[0]); err != nil && !errors.Is(err, exec.ErrDot) {
		return 127, fmt.Errorf("%s cannot run %q: %w; every rank needs the program, from its slave, --uri or --image", m.name(m.rank), argv[0], errors.Unwrap(err))
	}
	if m.dir, err = os.MkdirTemp("", "mpi"); err != nil {
		return 1, err
	}
	defer os.RemoveAll(m.dir)
	if m.dir, err = filepath.Abs(m.dir); err != nil {
		return 1, err
	}
	if m.rank == 0 {
		return m.lead(ctx, argv)
	}
	if err := m.follow(ctx, argv); err != nil {
		return 1, err
	}
	return 0, nil
}

// readEnvironment reads the variables that the launcher sets.
func readEnvironment(getenv func(string) string) (*member, error) {
	m := &member{hosts: strings.Split(getenv("MEROS_HOSTS"), ","), leader: getenv("MEROS_LEADER"), key: getenv("MEROS_GROUP_KEY")}
	var err error
	if m.rank, err = strconv.Atoi(getenv("MEROS_RANK")); err != nil || m.rank < 0 || m.rank >= len(m.hosts) {
		return nil, fmt.Errorf("MEROS_RANK is %.40q (allowed: 0 to %d, by MEROS_HOSTS)", getenv("MEROS_RANK"), len(m.hosts)-1)
	}
	if _, _, err := net.SplitHostPort(m.leader); getenv("MEROS_COUNT") != "1" && (err != nil || m.key == "") {
		return nil, errors.New("MEROS_LEADER or MEROS_GROUP_KEY is missing: the job's launcher is of a release without MPI")
	}
	text := cmp.Or(getenv("MEROS_MPI_TIMEOUT"), defaultSilence.String())
	if m.silence, err = time.ParseDuration(text); err != nil || m.silence < 4*time.Second || m.silence > 24*time.Hour {
		return nil, fmt.Errorf("MEROS_MPI_TIMEOUT is %.40q (allowed: 4s to 24h)", text)
	}
	return m, nil
}

// name names a member in a message.
func (m *member) name(rank int) string { return fmt.Sprintf("rank %d on %s", rank, m.hosts[rank]) }

// rankScript is what the member's daemon runs as its rank. It undoes what mpirun carries over from
// the leader, and keeps mpirun from reading the program's arguments as its own.
func (m *member) rankScript(argv []string, device string) (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	words := make([]string, len(argv))
	for i, word := range argv {
		words[i] = quote(word)
	}
	lines := append(restoreSlurmVariables(), "cd "+quote(dir)+" || exit", "export TMPDIR="+quote(os.TempDir()))
	if device != "" && mayChoose("OMPI_MCA_btl_tcp_if_") {
		lines = append(lines, "export OMPI_MCA_btl_tcp_if_include="+quote(device))
	}
	names, _ := carriedVariables()
	lines = append(lines, "set -- "+strings.Join(words, " "), shellword.Restore(names))

	// The trap lets the shell wait for a program that mpirun stops. That rank is not the cause, so
	// the shell's own "Terminated" is dropped too.
	lines = append(lines, "stopped=; trap stopped=1 TERM", "exec 9>&2 2>/dev/null", `(exec "$@" 2>&9 9>&-)`, "status=$?",
		`[ $status = 0 ] || [ "$stopped" ] || printf '%s exited with status %s\n' `+quote("meros: MPI: "+m.name(m.rank))+" $status >&9",
		"exit $status\n")
	return strings.Join(lines, "\n"), nil
}

// carriedVariables returns the names of the variables that the shells before a rank would drop, and
// copies that get through. A variable that has such a copy already is restored by the program itself,
// as by the wrapper of a submitted script.
func carriedVariables() (names, copies []string) {
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		carrier := shellword.Carrier(name)
		if _, hasCopy := os.LookupEnv(carrier); carrier != "" && !hasCopy {
			names = append(names, name)
			copies = append(copies, carrier+"="+value)
		}
	}
	return names, copies
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// mayChoose reports whether we choose the network device of the layer of Open MPI whose variables
// have a prefix. Left alone, it tries every device, and hangs on bridges that have the same address
// on each host.
func mayChoose(prefix string) bool {
	return os.Getenv(prefix+"include") == "" && os.Getenv(prefix+"exclude") == ""
}

// DeviceOf returns the network device that has an address, or "".
func DeviceOf(ip net.IP) string {
	devices, _ := net.Interfaces() // Open MPI then chooses
	for _, d := range devices {
		addresses, _ := d.Addrs()
		if slices.ContainsFunc(addresses, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && (n.IP.Equal(ip) || n.IP.IsLoopback() && ip.IsLoopback())
		}) {
			return d.Name
		}
	}
	return ""
}

// A daemon is mpirun, or the Open MPI daemon of another member.
type daemon struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

// startDaemon starts command in the member's directory, ready to run argv as this member's rank.
func (m *member) startDaemon(argv []string, device string, command ...string) (*daemon, error) {
	script, err := m.rankScript(argv, device)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(m.dir, "rank"), []byte(script), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = m.dir, os.Stdin, os.Stdout, os.Stderr
	// Daemons on one host must not share a session directory. Root is the user of many images.
	cmd.Env = append(os.Environ(), "MEROS_MPI_DIR="+m.dir, "TMPDIR="+m.dir, "OMPI_ALLOW_RUN_AS_ROOT=1", "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1")
	_, copies := carriedVariables()
	cmd.Env = append(cmd.Env, copies...)
	if m.dialect.canUse(device) && mayChoose(m.dialect.devices) {
		cmd.Env = append(cmd.Env, m.dialect.devices+"include="+device)
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	d := &daemon{cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // ProcessState has the outcome
		close(d.ended)
	}()
	return d, nil
}

// stop ends the daemon. Its rank ends with the task at the latest.
func (d *daemon) stop() {
	_ = d.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-d.ended:
	case <-time.After(stopTimeout):
		_ = d.cmd.Process.Kill()
		<-d.ended
	}
}
