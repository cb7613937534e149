//go:build unix

package supervisor

import (
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/offer"
)

// A reaper waits for all children of a supervisor, including the orphans that it inherits.
//
// A child is reaped only with mu held. While mu is held, the PID of a child therefore names that
// child, and it is safe to signal.
type reaper struct {
	mu      sync.Mutex
	started map[int]*proc // the children that the supervisor has forked and not yet reaped
	// forking has an entry for each fork in flight. It collects the exits of unknown children,
	// because the new child may end before fork returns its PID.
	forking map[*map[int]outcome]bool
}

// A proc is a child that the supervisor has forked.
type proc struct {
	pid     int
	done    chan struct{} // closed when it has been reaped
	outcome               // valid once done is closed
}

// An outcome is how a process ended, and what it and the children that it waited for have used.
type outcome struct {
	exit       offer.Exit
	cpuTime    time.Duration
	peakMemory uint64 // bytes, of the largest process
}

func outcomeOf(status syscall.WaitStatus, usage *syscall.Rusage) outcome {
	o := outcome{exit: offer.Exit{Code: status.ExitStatus()}, cpuTime: time.Duration(usage.Utime.Nano() + usage.Stime.Nano()),
		peakMemory: uint64(usage.Maxrss)}
	if status.Signaled() {
		o.exit = offer.Exit{Signal: int(status.Signal())}
	}
	if runtime.GOOS != "darwin" { // the other systems count KiB
		o.peakMemory <<= 10
	}
	return o
}

func (p *proc) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// startReaper starts to reap every child of this process, until the process ends.
func startReaper() *reaper {
	r := &reaper{started: map[int]*proc{}, forking: map[*map[int]outcome]bool{}}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	go func() {
		for range ended {
			for r.reapOne() {
			}
		}
	}()
	return r
}

// reapOne reaps a child that has ended, and reports whether to try again.
func (r *reaper) reapOne() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	var status syscall.WaitStatus
	var usage syscall.Rusage
	pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, &usage)
	if pid <= 0 {
		return err == syscall.EINTR
	}
	ended := outcomeOf(status, &usage)
	if p := r.started[pid]; p != nil {
		delete(r.started, pid)
		p.outcome = ended
		close(p.done)
		return true
	}
	for early := range r.forking {
		(*early)[pid] = ended
	}
	return true
}

// start calls fork, which returns the PID of a new child, and watches that child.
func (r *reaper) start(fork func() (int, error)) (*proc, error) {
	early := map[int]outcome{}
	r.mu.Lock()
	r.forking[&early] = true
	r.mu.Unlock()
	pid, err := fork()
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.forking, &early)
	if err != nil {
		return nil, err
	}
	p := &proc{pid: pid, done: make(chan struct{})}
	if ended, ok := early[pid]; ok {
		p.outcome = ended
		close(p.done)
	} else {
		r.started[pid] = p
	}
	return p, nil
}

// kill sends SIGKILL to a child, unless it has been reaped.
func (r *reaper) kill(p *proc) { r.signal(p, syscall.SIGKILL) }

// signal signals a child, unless it has been reaped.
func (r *reaper) signal(p *proc, sig syscall.Signal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !p.ended() {
		_ = syscall.Kill(p.pid, sig)
	}
}

// signalGroup signals a child's process group. It returns false if the child has been reaped.
func (r *reaper) signalGroup(p *proc, sig syscall.Signal) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.ended() {
		return false
	}
	_ = syscall.Kill(-p.pid, sig)
	return true
}

// eachOrphan calls f, with mu held, for each child that the supervisor has inherited.
func (r *reaper) eachOrphan(f func(pid int)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, pid := range inheritedChildren(os.Getpid()) {
		if r.started[pid] == nil {
			f(pid)
		}
	}
}
