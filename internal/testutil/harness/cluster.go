// Package harness runs clusters of real processes for tests and benchmarks. A [Cluster] owns a
// directory, processes and their logs, and removes them, also after a killed test. A suite
// adds only its own flags, topology and faults.
//
// A test calls [New], which limits how many clusters run at once on the machine. Other programs
// call [With] or [Open].
//
// Call New after t.Parallel, and get the command from [BuildMeros]. Give each node a work directory
// from the cluster's Path, and each slave the cluster's Name as --cgroup-root: the harness finds
// their tasks by those. It prints the logs after a failure. A killed test's nodes run until the
// next cluster starts.
//
// Three clusters for each core run at once, and TEST_CLUSTERS sets another total. A test waits at
// most two minutes for its turn. Do not raise -parallel for tests outside the harness: tests that
// starve each other miss real timers.
package harness

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/meros-project/meros/internal/testutil/proc"
)

const (
	// parentDir ignores TMPDIR: a slave whose path is too long for sockets keeps them elsewhere.
	parentDir = "/tmp"
	// namePrefix begins a cluster's name. The process ID, a dot and a serial number follow.
	namePrefix = "meros-lab-"
	logTail    = 4000 // bytes
)

var serial atomic.Int64

// A Cluster is a directory, and by its name everything else that belongs to one test cluster:
// network namespaces, processes, mounts and cgroups. It is safe for concurrent use.
type Cluster struct {
	Name string // for the slaves' cgroup root
	Dir  string
	// SpareOutsiders keeps Remove from killing a process only because it names Dir or runs in it,
	// such as a person's shell.
	SpareOutsiders bool

	lock *os.File // held until Remove

	mu      sync.Mutex
	started []*proc.Process
}

// Open makes an empty cluster. The first call also removes what killed tests have left.
func Open() (*Cluster, error) {
	n := serial.Add(1)
	if n == 1 {
		if err := sweep(); err != nil { // no fault of this test
			fmt.Fprintln(os.Stderr, "harness:", err)
		}
	}
	c := clusterOf(fmt.Sprintf("%d.%d", os.Getpid(), n))
	err := os.Mkdir(c.Dir, 0o755)
	if errors.Is(err, fs.ErrExist) { // left by a process with the same ID
		return Open()
	}
	if err != nil {
		return nil, err
	}
	if c.lock, err = tryLock(c.Path("lock")); err != nil {
		return nil, err
	}
	return c, os.Chmod(c.Dir, 0o755) // tasks run as nobody
}

// With calls f with a new cluster, and removes it. It adds the logs to an error of f.
func With(f func(*Cluster) error) (err error) {
	c, err := Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Remove()) }()
	if err := f(c); err != nil {
		return fmt.Errorf("%s%w", c.Logs(), err)
	}
	return nil
}

func clusterOf(id string) *Cluster {
	return &Cluster{Name: namePrefix + id, Dir: filepath.Join(parentDir, namePrefix+id)}
}

// Prefix begins the names of the cluster's network namespaces.
func (c *Cluster) Prefix() string { return c.Name + "-" }

// Path returns a path below Dir.
func (c *Cluster) Path(parts ...string) string { return filepath.Join(c.Dir, filepath.Join(parts...)) }

// Log returns the file with the output of all runs of a node.
func (c *Cluster) Log(name string) string { return c.Path(name + ".log") }

// Logs returns the end of each log in Dir and in Dir/logs.
func (c *Cluster) Logs() string {
	var b strings.Builder
	for _, pattern := range []string{"*", "logs/*"} {
		files, _ := filepath.Glob(c.Log(pattern))
		for _, file := range files {
			fmt.Fprintf(&b, "== %s\n%s\n", filepath.Base(file), proc.Tail(file, logTail))
		}
	}
	return b.String()
}

// Start starts a node on a host, for the first time or again.
func (c *Cluster) Start(name string, host Host, cmd *exec.Cmd) (*proc.Process, error) {
	p, err := host.Start(cmd, c.Log(name))
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.started = append(c.started, p)
	return p, nil
}
