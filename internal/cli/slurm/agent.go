package slurm

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/outputfile"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/offer"
)

// joinTimeout is how long the agent of another node tries to reach that of node 0.
const joinTimeout = 5 * time.Minute

// repeatWindow is how long after a SIGTERM a task gets no other.
const repeatWindow = 10 * time.Second

// An agent is the first process of one node of a job.
type agent struct {
	node      int
	started   time.Time
	job       jobFile
	file      *os.File  // has job
	directory string    // in the sandbox
	local     variables // what a task gets from its node, whatever srun sends

	mu        sync.Mutex
	changed   *sync.Cond        // follows each change of the fields below
	tasks     map[int]time.Time // the process groups of the tasks that run here, and their last SIGTERM
	gpuUsers  map[string]int    // the number of tasks that are bound to each device
	free      []int             // cpus by node; these four are for node 0
	freeGPUs  []int
	addresses []string
	steps     int
}

func newAgent(node int, directory string) *agent {
	a := &agent{node: node, started: time.Now(), directory: directory, tasks: map[int]time.Time{}, gpuUsers: map[string]int{}}
	a.changed = sync.NewCond(&a.mu)
	return a
}

// runAgent is the whole life of an agent, and returns its exit status. The arguments are the script's
// path and its arguments.
func runAgent(args []string) int {
	signals := make(chan os.Signal, 64)
	for n := 1; n <= offer.MaxSignal; n++ {
		if !slices.Contains([]int{13, 17, 18, 23, 27}, n) { // PIPE, CHLD, CONT, URG and PROF are about the agent itself
			signal.Notify(signals, syscall.Signal(n))
		}
	}
	v := variablesOf(os.Environ())
	a := newAgent(atoi(v[rankVariable]), filepath.Join(v["MESOS_SANDBOX"], "slurm"))
	var status int
	var err error
	if a.node == 0 {
		status, err = a.lead(v, args, signals)
	} else {
		err = a.follow(v, signals)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "meros:", err)
		return cmp.Or(status, 1)
	}
	return status
}

// lead runs the script.
func (a *agent) lead(v variables, args []string, signals <-chan os.Signal) (status int, err error) {
	j, script := &a.job, v[jobclient.ScriptVariable]
	err = json.Unmarshal([]byte(v[specVariable]), &j.spec)
	j.Hosts = strings.Split(v[core.HostsVariable], ",")
	if err != nil || len(j.Hosts) != len(j.CPUs) || len(j.Hosts) != len(j.Tasks) || len(args) == 0 || jobclient.Interpreter(script) == nil {
		return 2, errors.New(agentName + " is only for jobs of sbatch")
	}
	j.Number, _ = strconv.ParseUint(v[jobvars.Number], 10, 64)
	j.Array, _ = strconv.ParseUint(v[jobvars.ArrayNumber], 10, 64)
	j.Index, j.Token, j.Key, j.Leader = atoi(v[jobvars.ArrayIndex]), v[jobvars.Token], cmp.Or(v[core.KeyVariable], rand.Text()), v[core.LeaderVariable]
	j.Attempt = atoi(v["MEROS_ATTEMPT"])
	listen := j.Leader
	if host, port, err := net.SplitHostPort(listen); err == nil && !net.ParseIP(host).IsLoopback() {
		listen = ":" + port // the slave's address may be one that is translated
	} else if err != nil && runtime.GOOS == "linux" { // a job of one node needs no port
		j.Leader = "@meros-slurm-" + rand.Text()
	} else if err != nil {
		j.Leader = "/tmp/meros-slurm-" + rand.Text()
		defer os.Remove(j.Leader)
	}
	a.free, a.addresses = slices.Clone(j.CPUs), make([]string, len(j.Hosts))
	if len(j.GPUs) != len(j.Hosts) {
		j.GPUs = nil
	}
	a.freeGPUs = slices.Clone(j.GPUs)
	a.addresses[0], listen = j.Leader, cmp.Or(listen, j.Leader)
	listener, err := net.Listen(networkOf(listen), listen)
	if err == nil {
		err = a.prepare(v, listener)
	}
	path := filepath.Join(a.directory, "slurm_script")
	if err == nil {
		err = os.WriteFile(path, []byte(script), 0o700)
	}
	if err != nil {
		return 1, err
	}
	a.describeJob(v)
	argv := slices.Concat(keepPathAtLogin(jobclient.Interpreter(script)), []string{path}, args[1:])
	cmd := &exec.Cmd{Path: argv[0], Args: argv, Env: v.environ()} // the sandbox need not allow execution
	if err := a.redirect(cmd, v); err != nil {
		return jobvars.ExitOutput, err
	}
	if err := cmd.Start(); err != nil {
		fmt.Fprintln(cmd.Stderr, "meros: the script's interpreter:", err)
		return 127, err
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // ProcessState has the outcome
		close(ended)
	}()
	a.relaySignals(signals, ended, cmd)
	if how := statusOf(cmd); how.Signaled() {
		// The launcher tells a signal from an exit status. A Go program cannot die of every signal, but a shell can.
		_ = syscall.Exec("/bin/sh", []string{"sh", "-c", fmt.Sprintf("ulimit -c 0; kill -%d $$; exit %d", how.Signal(), 128+int(how.Signal()))}, nil)
		return 128 + int(how.Signal()), nil
	}
	return cmd.ProcessState.ExitCode(), nil
}

// follow serves srun on another node than the first, until the launcher stops it.
func (a *agent) follow(v variables, signals <-chan os.Signal) error {
	joined := make(chan error, 1)
	go func() { joined <- a.join(v) }()
	for {
		select {
		case err := <-joined:
			if err == nil {
				a.relaySignals(signals, nil, nil)
			}
			return err
		case s := <-signals:
			if s == syscall.SIGTERM {
				return nil
			}
		}
	}
}

func (a *agent) join(v variables) error {
	leader := v[core.LeaderVariable]
	if v[core.KeyVariable] == "" {
		return errors.New(agentName + " has no key from the launcher")
	}
	backoff := retry.Backoff{First: 10 * time.Millisecond, Max: time.Second}
	begun := time.Now()
	for {
		// A first connection shows that node 0 listens, and by which address it reaches this node.
		probe, err := net.DialTimeout("tcp", leader, handshakeTimeout)
		if err != nil && time.Since(begun) > joinTimeout {
			return fmt.Errorf("node %d did not reach node 0 within %v: %w", a.node, joinTimeout, err)
		} else if err != nil {
			time.Sleep(backoff.Next())
			continue
		}
		host, _, _ := net.SplitHostPort(probe.LocalAddr().String())
		_ = probe.Close()
		listener, err := net.Listen("tcp", net.JoinHostPort(host, v["PORT0"]))
		if err != nil {
			return err
		}
		l, err := dialAgent(leader, v[core.KeyVariable], request{Join: &joinRequest{a.node, listener.Addr().String()}})
		if err == nil {
			err = l.receive(&a.job)
			_ = l.Close()
		}
		if err == nil {
			return a.prepare(v, listener)
		}
		// The script may have ended already. The launcher then stops this agent, and its end must not come first.
		if _ = listener.Close(); time.Since(begun) > joinTimeout {
			return fmt.Errorf("node %d could not join node 0: %w", a.node, err)
		}
		time.Sleep(backoff.Next())
	}
}

// prepare makes the job's file and its commands, sets the variables of the node, and serves srun.
func (a *agent) prepare(v variables, listener net.Listener) error {
	umask(a.job.Umask)
	a.job.SoftLimits.raise()
	a.job.Limits = childLimits()
	path := filepath.Join(a.directory, "job.json")
	config, err := mpi.TLSConfig(a.job.Key)
	if err = cmp.Or(err, a.publish(path)); err != nil {
		return err
	}
	for _, name := range slices.Concat(portVariables, []string{roleVariable, specVariable, jobclient.ScriptVariable, jobvars.Token, core.KeyVariable, core.LeaderVariable}) {
		delete(v, name)
	}
	delete(v, jobvars.OOMKill)
	maps.Copy(v, a.job.Ports)
	if hasPrivateTmp(v["MESOS_SANDBOX"]) { // as in Slurm; a sandbox's path is too long for Unix sockets
		v["TMPDIR"] = "/tmp"
	}
	v.set(temporaryVariable, v["TMPDIR"])
	a.local = variables{jobFileVariable: path}
	for name, value := range v {
		if isLocal(name) && name != jobFileVariable {
			a.local[name] = value
		}
	}
	a.local.set("SLURMD_NODENAME HOSTNAME", a.job.Hosts[a.node])
	a.local.set("SLURM_CPUS_ON_NODE", a.job.CPUs[a.node])
	a.local.set("SLURM_GPUS_ON_NODE", len(splitList(v["MEROS_GPUS"])))
	a.local.set("SLURM_JOB_GPUS", v["CUDA_VISIBLE_DEVICES"])
	go func() {
		for {
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err != nil { // out of descriptors
				time.Sleep(100 * time.Millisecond)
				continue
			}
			go a.serve(tls.Server(conn, config))
		}
	}()
	return nil
}

// hasPrivateTmp reports whether /tmp is a directory of the sandbox. Files in the host's /tmp would be
// seen by other jobs, escape the disk limit and outlive the sandbox.
func hasPrivateTmp(sandbox string) bool {
	tmp, _ := os.Stat("/tmp") // SameFile is false for nil
	entries, _ := os.ReadDir(sandbox)
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool {
		info, _ := entry.Info()
		return os.SameFile(tmp, info)
	})
}

// publish writes the job's file, and links the commands beside it. Whoever may read a task's output can
// read its sandbox, so on Linux that has only a link to a file which the agent holds open.
func (a *agent) publish(path string) (err error) {
	if err := os.MkdirAll(a.directory, 0o700); err != nil {
		return err
	}
	if a.file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return err
	}
	program, err := os.Executable()
	if own := "/proc/" + strconv.Itoa(os.Getpid()); runtime.GOOS == "linux" {
		program = own + "/exe" // the slave's own file may be hidden from tasks
		err = cmp.Or(os.Remove(path), os.Symlink(fmt.Sprint(own, "/fd/", a.file.Fd()), path))
	}
	if err != nil {
		return err
	}
	return cmp.Or(json.NewEncoder(a.file).Encode(a.job), install(binDirectory(path), program))
}

// isLocal reports whether a variable describes the launcher's task, and so differs from node to node.
func isLocal(name string) bool {
	return strings.HasPrefix(name, "MESOS_") || strings.HasPrefix(name, "MEROS_") && !slices.Contains(connectionVariables(), name) ||
		slices.Contains([]string{"TMPDIR", "CUDA_VISIBLE_DEVICES", "CUDA_DEVICE_ORDER", "SLURM_GPUS_ON_NODE", "SLURM_JOB_GPUS"}, name)
}

// localize gives a process of this node its variables, and the commands on its path.
func (a *agent) localize(v variables) {
	maps.Copy(v, a.local)
	a.extendPath(v)
}

func (a *agent) extendPath(v variables) {
	if bin := binDirectory(a.local[jobFileVariable]); !slices.Contains(filepath.SplitList(v["PATH"]), bin) {
		v["PATH"] = bin + ":" + cmp.Or(v["PATH"], os.Getenv("PATH"))
	}
}

// describeJob adds the variables of the script that sbatch could not know.
func (a *agent) describeJob(v variables) {
	a.localize(v)
	v.setThreads(a.job.threadsOn(0))
	v.set("SLURM_JOB_ID SLURM_JOBID", v[jobvars.Number])
	v.set("SLURM_ARRAY_JOB_ID", v[jobvars.ArrayNumber])
	v.set("SLURM_ARRAY_TASK_ID", v[jobvars.ArrayIndex])
	v.set("SLURM_JOB_NODELIST SLURM_NODELIST", compressHosts(a.job.Hosts))
	v.set("SLURM_NODEID SLURM_PROCID SLURM_LOCALID SLURM_GTIDS", "0")
	v.set("SLURM_RESTART_COUNT", max(a.job.Attempt-1, 0))
	v.set("SLURM_JOB_USER", v["USER"])
	v["SLURM_JOB_UID"], v["SLURM_JOB_GID"], v["ENVIRONMENT"] = strconv.Itoa(os.Getuid()), strconv.Itoa(os.Getgid()), "BATCH"
}

// redirect opens the script's files.
func (a *agent) redirect(cmd *exec.Cmd, v variables) error {
	j, files := &a.job, outputFiles{job: &a.job, marks: a.directory}
	output := cmp.Or(j.Output, v.defaultOutput())
	stdout, err := files.open(v.fileName(output), v.namesOwnFile(output))
	if err != nil {
		return err
	}
	errorOutput := cmp.Or(j.Error, output)
	stderr, err := files.open(v.fileName(errorOutput), v.namesOwnFile(errorOutput))
	if err != nil {
		return err
	}
	if err := cmp.Or(outputfile.CheckLasting(stdout, false), outputfile.CheckLasting(stderr, false)); err != nil {
		return err
	}
	here, _ := os.Getwd()
	fmt.Printf("meros: the output goes to %s, from the directory %s on %s\n", stdout.Name(), here, j.Hosts[0])
	if cmd.Stdout, cmd.Stderr = stdout, stderr; j.Input != "" && j.Input != "none" {
		cmd.Stdin, err = os.Open(v.fileName(j.Input))
	}
	return err
}

// relaySignals passes signals on until the script has ended or, on a node without one, until SIGTERM.
// After SIGTERM it also waits for the tasks, which have the job's grace period to save their work.
func (a *agent) relaySignals(signals <-chan os.Signal, ended <-chan struct{}, script *exec.Cmd) {
	stopping := false
	relay := func(s os.Signal) {
		number, _ := s.(syscall.Signal)
		switch n := int(number); {
		case n == sigTerm: // the supervisor sends it to the process group, which has the script
			a.signalTasks(n)
			if script != nil && !stopping {
				fmt.Fprintln(script.Stderr, a.job.stopNotice(time.Since(a.started)))
			}
			stopping = true
		case n > stepSignals && n != scriptTerm:
			a.signalTasks(n - stepSignals)
		case script != nil && n == scriptTerm:
			_ = script.Process.Signal(syscall.SIGTERM) // it may have ended
		case script != nil:
			_ = script.Process.Signal(s)
		}
	}
	for over := false; !over; {
		select {
		case s := <-signals:
			relay(s)
			over = stopping && script == nil
		case <-ended:
			over = true
		}
	}
	if how := statusOf(script); !stopping && how.Signaled() && how.Signal() == syscall.SIGTERM {
		select { // the script's end may have overtaken the agent's own signal
		case s := <-signals:
			relay(s)
		case <-time.After(200 * time.Millisecond):
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for stopping && (len(a.tasks) > 0 || !slices.Equal(a.free, a.job.CPUs) && a.node == 0) {
		a.changed.Wait()
	}
}

func statusOf(cmd *exec.Cmd) (how syscall.WaitStatus) {
	if cmd != nil && cmd.ProcessState != nil {
		how, _ = cmd.ProcessState.Sys().(syscall.WaitStatus)
	}
	return how
}

func (a *agent) signalTasks(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for leader := range a.tasks {
		a.signalTask(leader, n)
	}
}

// signalTask needs mu. A job's stop comes both from the supervisor and through srun, and a second
// SIGTERM could end a task that is saving its work.
func (a *agent) signalTask(leader, n int) {
	if n == sigTerm && time.Since(a.tasks[leader]) < repeatWindow {
		return
	} else if n == sigTerm {
		a.tasks[leader] = time.Now()
	}
	signalGroup(leader, n)
}

// change edits the fields that mu guards.
func (a *agent) change(edit func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	edit()
	a.changed.Broadcast()
}

func (a *agent) serve(conn *tls.Conn) {
	defer conn.Close()
	l := newLink(conn)
	var r request
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	if l.receive(&r) != nil || conn.SetDeadline(time.Time{}) != nil {
		return
	}
	switch {
	case r.Task != nil && len(r.Task.Argv) > 0:
		a.runTask(l, r.Task)
	case a.node != 0:
	case r.Step != nil:
		a.runStep(l, r.Step)
	case r.Join != nil && r.Join.Node > 0 && r.Join.Node < len(a.addresses):
		if l.send(a.job) == nil {
			a.change(func() { a.addresses[r.Join.Node] = r.Join.Address })
		}
	}
}
