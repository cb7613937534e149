//go:build amd64 && !meros_debug

package supervisor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"syscall"
	"unsafe"

	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/isolation/stream"
)

// superviseGrown is the life of a supervisor that was a minder: it goes on with the container that it has.
func superviseGrown(dir, attempt string) int {
	s := newSupervisorState(nil)
	s.dir = dir
	if err := s.takeOver(attempt); err != nil {
		s.complain(err)
		return 1
	}
	return 0
}

func (s *supervisorState) takeOver(attempt string) error {
	known := os.NewFile(orderDescriptor, "minder")
	b, err := io.ReadAll(known)
	_ = known.Close()
	m := &mindedState{}
	size := int(unsafe.Sizeof(*m))
	if err == nil && len(b) < size {
		err = fmt.Errorf("lightweight supervisor state has %d bytes (allowed: at least %d)", len(b), size)
	}
	if err == nil {
		err = json.Unmarshal(b[size:], &s.order)
	}
	if err == nil {
		s.attempt, err = strconv.Atoi(attempt)
	}
	if err != nil {
		return err
	}
	copy(unsafe.Slice((*byte)(unsafe.Pointer(m)), size), b)
	var given [givenTask]*os.File
	for fd := givenFirst; fd < givenTask; fd++ {
		syscall.CloseOnExec(fd)
		given[fd] = os.NewFile(uintptr(fd), "given")
	}
	_ = given[givenRun].Close()
	if m.PID == 0 {
		return appendExit(s.dir, report{Failed: fmt.Sprintf("start: %v", syscall.Errno(m.Failed))})
	}
	defer s.holdSignals()()
	if err := process.BecomeReaper(); err != nil {
		return err
	}
	if s.first, err = process.IdentifyBy(m.stat[:m.statSize]); err != nil {
		return err
	}
	var first process.ID
	if readRecord(s.dir, processRecord, &first) != nil {
		if err := appendRecord(s.dir, processRecord, s.first); err != nil {
			return err
		}
	}
	r := newRoll(s.order.Plan)
	if err := r.minded(m.Tasks); err != nil {
		return err
	}
	s.explain, s.apart = r.explain, s.order.Plan.Namespaces != nil
	s.told, s.ready, s.wanted = state{Process: s.first, Started: m.Began}, true, m.Opened
	s.grace.begun, s.slain = m.Stopping, m.Killed
	if m.Ended {
		s.reaped, s.ended = true, &m.Status
	}
	if err := s.takeStreams(m, given[:]); err != nil {
		return err
	}
	ln, err := net.FileListener(given[givenDoor])
	if err != nil {
		return err
	}
	_ = given[givenDoor].Close()
	if !m.Opened {
		fd, err := syscall.Dup(givenGate)
		if err != nil {
			return err
		}
		syscall.CloseOnExec(fd)
		s.gate = os.NewFile(uintptr(fd), "gate")
	}
	if !m.Alone {
		conn, err := net.FileConn(given[givenSlave])
		if err != nil {
			return err
		}
		s.join(conn, conn)
	}
	_ = given[givenSlave].Close()
	reports := given[givenGate]
	return s.live(struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(m.Report[:m.Reported]), reports), reports}, ln)
}

// takeStreams goes on with the task's output where the minder has stopped.
func (s *supervisorState) takeStreams(m *mindedState, given []*os.File) (err error) {
	t := &s.streams
	t.listeners = map[*listener]bool{}
	if t.dir, err = openSandbox(s.order.Spec.Sandbox); err != nil {
		return err
	}
	for i, kind := range []stream.Kind{stream.Stdout, stream.Stderr} {
		log := &rotated{dir: t.dir, name: []string{"stdout", "stderr"}[i], user: s.order.Plan.User, limit: s.order.OutputBytes, keep: s.order.OutputFiles,
			file: given[givenLogs+i], size: m.Sizes[i], whole: m.Whole[i]}
		if m.Lost[i] > 0 {
			log.lose(int(m.Lost[i]), cmp.Or(syscall.Errno(m.Why[i]), syscall.EIO))
		}
		t.copy(given[givenOutput+i], kind, log)
	}
	return nil
}
