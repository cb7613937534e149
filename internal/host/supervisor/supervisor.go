//go:build unix

package supervisor

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
)

// A supervisor is the state of a supervisor process. It lives until the slave that started it has
// gone and its last container has ended.
type supervisor struct {
	reaper *reaper

	mu sync.Mutex
	// containers holds every container that may have a process.
	containers map[*supervised]bool
}

// runSupervisor is the main function of a supervisor process.
func runSupervisor() int {
	file := os.NewFile(controlDescriptor, "slave")
	control, err := net.FileConn(file)
	if err = errors.Join(err, file.Close(), proctree.BecomeReaper()); err != nil {
		fmt.Fprintf(os.Stderr, "supervisor: %v\n", err)
		return 1
	}
	sv := &supervisor{reaper: startReaper(), containers: map[*supervised]bool{}}
	syscall.Umask(0o022) // tasks must be able to use the mount points and files that are made for them
	sv.relayShutdown()
	defer control.Close() // the slave takes its end for the end of this process
	var wg sync.WaitGroup
	defer wg.Wait()
	for rights := make([]byte, unix.CmsgSpace(2*4)); ; {
		n, length, _, _, err := control.(*net.UnixConn).ReadMsgUnix(make([]byte, 1), rights)
		if err != nil || n == 0 {
			return 0
		}
		_, _ = control.Write([]byte{0}) // see handover
		var files []*os.File
		for _, fd := range parseRights(rights[:length]) {
			files = append(files, os.NewFile(uintptr(fd), "socket"))
		}
		wg.Go(func() {
			if err := sv.supervise(files); err != nil {
				fmt.Fprintf(os.Stderr, "supervisor: %v\n", err)
			}
		})
	}
}

// supervise runs one container, given its connection and its listener. It records the result before
// it closes the connection: a slave that finds none reports the task as lost.
func (sv *supervisor) supervise(files []*os.File) error {
	conn, listener, err := openSockets(files)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer listener.Close()
	s := newSupervised(sv.reaper)
	lines := bufio.NewReader(conn)
	line, err := lines.ReadBytes('\n')
	if err != nil {
		return nil // the slave has gone, and its next run starts the container
	}
	if err := json.Unmarshal(line, &s.assignment); err != nil {
		return fmt.Errorf("assignment: %w", err)
	}
	mine, err := claim(s.Dir, s.Attempt, claimRun)
	if err != nil {
		s.logError(fmt.Errorf("claim the run: %w", err))
	}
	if !mine {
		return nil // a restarted slave has made this attempt void
	}
	sv.mu.Lock()
	sv.containers[s] = true
	sv.mu.Unlock()

	result := s.run(conn, lines, listener)
	if s.endedByShutdown(&result) {
		result.Shutdown, result.Unknown, result.Failed = true, true, ""
	}
	sv.remove(s)
	s.streams.drain()
	result.OutputTime = s.streams.cost.sum()
	if err := appendExit(s.Dir, result); err != nil {
		s.logError(err)
	}
	s.endSessions(result)
	_ = listener.Close()
	s.close()
	s.sessionGroup.Wait() // a lossless session may still be reading
	return nil
}

// openSockets takes over the descriptors of a control message.
func openSockets(files []*os.File) (net.Conn, net.Listener, error) {
	defer closeFiles(files...)
	if len(files) != 2 {
		return nil, nil, fmt.Errorf("a control message has %d descriptors (allowed: 2)", len(files))
	}
	conn, err := net.FileConn(files[0])
	if err != nil {
		return nil, nil, err
	}
	listener, err := net.FileListener(files[1])
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return conn, listener, nil
}

// remove forgets a container whose processes have ended. It kills the orphans that are older than
// every remaining container: they were not recognized as their container's when it ended.
func (sv *supervisor) remove(s *supervised) {
	oldest := time.Duration(math.MaxInt64)
	sv.mu.Lock()
	defer sv.mu.Unlock()
	delete(sv.containers, s)
	for other := range sv.containers {
		oldest = min(oldest, other.began)
	}
	const tick = 10 * time.Millisecond // the unit of proctree.ID.Start on Linux
	killTrees(func() (pids []int) {
		sv.reaper.eachOrphan(func(pid int) {
			if id, err := proctree.Identify(pid); err == nil && time.Duration(id.Start+1)*tick <= oldest {
				pids = append(pids, pid)
			}
		})
		return pids
	})
}

// logError leaves the reason for a missing result where any later slave finds it.
func (s *supervised) logError(err error) {
	text := fmt.Sprintf("supervisor: %v\n", err)
	if os.WriteFile(filepath.Join(s.Dir, logFile), []byte(text), 0o600) != nil {
		fmt.Fprint(os.Stderr, text)
	}
}
