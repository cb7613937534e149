//go:build amd64 && !meros_debug

package supervisor

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

var errNotForMinder = errors.New("not supported by the lightweight supervisor")

// suits reports whether a minder is enough for a container, at least to begin with.
func suits(spec *isolation.Spec, plan *isolation.Plan) bool {
	s := spec.Streams
	return spec.Function == "" && !spec.Tied && spec.Lease == 0 && (s == nil || !s.Stdin && s.Terminal == nil) &&
		(plan.Namespaces == nil && plan.Rootfs == "" && len(plan.Mounts) == 0 || isPlain(plan))
}

// entrust gives the container to a minder, whose order is written. With an error nobody has it.
func (c *container) entrust(attempt int, o *order) (_ net.Conn, err error) {
	if c.r.nursery == nil || !suits(c.spec, o.Plan) {
		return nil, errNotForMinder
	}
	m := newMinder(o.Plan, c.r.patience)
	defer m.task.close()
	fds, closeAll, err := c.belongings(m, o)
	defer closeAll()
	if err != nil {
		return nil, err
	}
	mine, other, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer other.Close()
	fds[0] = int(other.Fd())
	m.Limit = o.OutputBytes
	err = m.task.minded(m.Tasks)
	if err == nil {
		err = m.told(c.dir, attempt, o)
	}
	if err == nil {
		err = c.r.nursery.give(m, fds)
	}
	runtime.KeepAlive(m)
	if err != nil {
		return nil, errors.Join(err, mine.Close())
	}
	c.minded = true
	return mine, nil
}

// belongings opens what a minder has, but for the first, the connection to the slave.
func (c *container) belongings(m *minder, o *order) (fds []int, closeAll func(), err error) {
	fds = make([]int, 1, givenCgroups-givenFirst)
	var files []*os.File
	var raw []int
	closeAll = func() {
		for _, f := range files {
			_ = f.Close()
		}
		for _, fd := range raw {
			_ = unix.Close(fd)
		}
	}
	own := func(fd ...int) {
		raw = append(raw, fd...)
	}
	socket := filepath.Join(c.dir, socketFile)
	_ = os.Remove(socket)
	door, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, closeAll, err
	}
	own(door)
	if err = unix.Bind(door, &unix.SockaddrUnix{Name: socket}); err == nil {
		err = unix.Listen(door, unix.SOMAXCONN)
	}
	if err != nil {
		return nil, closeAll, err
	}
	run, err := unix.Open(runPath(c.dir), unix.O_WRONLY|unix.O_APPEND|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, closeAll, err
	}
	own(run)
	fds = append(fds, door, run)
	dir, err := openSandbox(c.spec.Sandbox)
	if err != nil {
		return nil, closeAll, err
	}
	files = append(files, dir)
	for i, name := range []string{"stdout", "stderr"} {
		log, err := openRotated(dir, name, o.Plan.User, o.OutputBytes, o.OutputFiles)
		if err != nil {
			return nil, closeAll, err
		}
		files = append(files, log.file)
		fds = append(fds, int(log.file.Fd()))
		m.Sizes[i] = log.size
	}
	var output [2][2]int
	for i := range output {
		if err := unix.Pipe2(output[i][:], unix.O_CLOEXEC); err != nil {
			return nil, closeAll, err
		}
		own(output[i][:]...)
		_ = unix.Fchmod(output[i][1], 0o666) // see giveTo
		err := unix.SetNonblock(output[i][0], true)
		if u := o.Plan.User; err == nil && u != nil {
			err = unix.Fchown(output[i][1], u.UID, u.GID)
		}
		if err != nil {
			return nil, closeAll, err
		}
	}
	gate, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, closeAll, err
	}
	own(gate[:]...)
	fds = append(fds, output[0][0], output[1][0], gate[0], gate[1], output[0][1], output[1][1])
	for _, f := range m.task.cgroups() {
		fds = append(fds, int(f.Fd()))
		m.Tasks++
	}
	if m.task.into > 0 {
		fds = append(fds, m.task.into)
		m.task.into = givenCgroups + m.Tasks
		m.task.intoCgroup(m.apart)
	}
	return fds, closeAll, nil
}

// minded adds what a process does whose supervisor is a minder, from its fork to its program.
func (r *roll) minded(cgroups int) error {
	r.add(mustWork, unix.SYS_SETSID, "session")
	for i := range uintptr(2) {
		r.add(mustWork, unix.SYS_DUP3, "output", givenPrint+i, 1+i, 0)
	}
	r.join(givenCgroups, givenCgroups+cgroups)
	for _, fd := range []uintptr{forkGate, forkReport} {
		r.add(mustWork, unix.SYS_DUP3, "gate", givenTask, fd, unix.O_CLOEXEC)
	}
	r.add(mustWork, unix.SYS_CLOSE_RANGE, "descriptors", forkOthers, 1<<32-1, 0)
	if r.plan.Namespaces == nil {
		r.add(letsIn, unix.SYS_READ, "gate", forkGate, address(&r.gateByte), 1)
	} else if err := r.furnishItself(); err != nil {
		return err
	}
	return r.become(&beginning{plan: r.plan}, 0)
}

// told is what the minder needs to claim the run, and to grow up.
func (m *minder) told(dir string, attempt int, o *order) error {
	// Without the task's data, which can be large and which only a function reads.
	encoded, err := json.Marshal(orderRead{Spec: &specRead{Sandbox: o.Spec.Sandbox, Streams: o.Spec.Streams}, Plan: o.Plan,
		OutputBytes: o.OutputBytes, OutputFiles: o.OutputFiles})
	if err != nil {
		return err
	}
	m.order = uintptr(len(encoded))
	r := &m.task
	for i, text := range map[int]string{textRun: runPath(dir), textClaim: claimPath(dir, attempt), textClaimed: claimRun,
		textProgram: "/proc/self/exe", textOrder: string(encoded)} {
		at, err := r.text(text)
		if err != nil {
			return err
		}
		m.texts[i] = at
	}
	for i, list := range map[int][]string{textArguments: {supervisorName, grownArgument, dir, strconv.Itoa(attempt)}, textEnvironment: supervisorEnvironment()} {
		at, err := r.texts(list)
		if err != nil {
			return err
		}
		m.texts[i] = at
	}
	return nil
}

// hear takes in what a supervisor says of a container. A minder says it in its own way.
func (c *container) hear(line []byte, st *state) error {
	if string(line) == sayStarted {
		st.Started = true
		return nil
	}
	if len(line) == 0 || line[0] == '{' {
		return json.Unmarshal(line, st)
	}
	first, err := process.IdentifyBy(line)
	if err != nil {
		return err
	}
	st.Process = first
	var known process.ID
	if c.minded || readRecord(c.dir, processRecord, &known) != nil {
		c.minded = false
		if err := appendRecord(c.dir, processRecord, first); err != nil {
			c.limit(isolation.Limitation{Reason: offer.ReasonContainerLaunchFailed, Message: err.Error()})
			return err
		}
	}
	return nil
}
