//go:build unix

package supervisor

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
)

// maxContainers is how many containers share one supervisor, and so how many are lost if it dies.
const maxContainers = 64

// idleTimeout is how long a supervisor without containers is kept for the next one.
const idleTimeout = 2 * time.Second

// maxLogBytes bounds how much of a supervisor's error output goes into a task's status.
const maxLogBytes = 512

// A pool holds the supervisors that this slave has started. Those of its earlier runs take no new
// containers, so an upgrade applies to every new task.
type pool struct {
	capacity    int // maxContainers, or less in tests
	idleTimeout time.Duration
	reserve     int // how many free places to keep in running supervisors
	onError     func(error)
	wg          sync.WaitGroup

	mu      sync.Mutex
	all     []*supervisorProcess        // those that take containers, oldest first
	watched map[*supervisorProcess]bool // those, and the discarded ones that have not ended yet
	closed  bool
	// userNamespace is the kind of supervisor that was needed last. The reserve is of that kind.
	userNamespace bool
}

// A supervisorProcess is the slave's handle on a supervisor.
type supervisorProcess struct {
	process       *os.Process
	id            proctree.ID
	control       *net.UnixConn
	handover      handover
	userNamespace bool

	gone   chan struct{} // closed when it has ended, or the pool has let it go
	stderr string        // the start of its error output; valid once gone is closed

	// These fields are guarded by pool.mu.
	containers int
	idle       *time.Timer
	detached   bool // it outlives the pool
}

// acquire reserves a place for one container. The oldest supervisor with room gets it, so that the
// younger ones drain and end.
func (p *pool) acquire(userNamespace bool) (s *supervisorProcess, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.userNamespace = userNamespace
	i := slices.IndexFunc(p.all, func(s *supervisorProcess) bool { return p.freePlacesOf(s) > 0 })
	if i >= 0 {
		s = p.all[i]
	} else if s, err = p.start(); err != nil {
		return nil, err
	}
	s.containers++
	p.fillReserve()
	return s, nil
}

// release frees the place of a container that has ended.
func (p *pool) release(s *supervisorProcess) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.containers--
	if s.containers == 0 && slices.Contains(p.all, s) {
		s.idle.Reset(p.idleTimeout)
	}
}

// discard stops giving containers to a supervisor. It ends when those that it has have ended.
func (p *pool) discard(s *supervisorProcess) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(s)
	_ = s.control.CloseWrite()
}

// warmUp starts the supervisors of the reserve.
func (p *pool) warmUp(userNamespace bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.userNamespace = userNamespace
	p.fillReserve()
}

// ready returns how many containers can start without a new supervisor.
func (p *pool) ready() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.freePlaces()
}

// endIfIdle ends a supervisor without containers, unless the reserve needs it.
func (p *pool) endIfIdle(s *supervisorProcess) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case s.containers > 0 || !slices.Contains(p.all, s):
	case p.freePlacesOf(s) > 0 && p.freePlaces()-p.freePlacesOf(s) < p.reserve:
		if len(p.all) > 1 { // another may get room without becoming idle
			s.idle.Reset(p.idleTimeout)
		}
	default:
		p.remove(s)
		_ = s.process.Kill()
	}
}

// close ends the idle supervisors. The others go on until their containers have ended.
func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	for s := range p.watched {
		s.idle.Stop()
		s.detached = s.containers > 0
		if !s.detached {
			_ = s.process.Kill()
		}
		_ = s.control.Close()
	}
	p.all = nil
	p.mu.Unlock()
	p.wg.Wait()
}

// The methods from here to start require mu.

func (p *pool) freePlacesOf(s *supervisorProcess) int {
	if s.userNamespace != p.userNamespace {
		return 0
	}
	return p.capacity - s.containers
}

func (p *pool) freePlaces() (n int) {
	for _, s := range p.all {
		n += p.freePlacesOf(s)
	}
	return n
}

func (p *pool) remove(s *supervisorProcess) {
	s.idle.Stop()
	p.all = slices.DeleteFunc(p.all, func(other *supervisorProcess) bool { return other == s })
}

func (p *pool) fillReserve() {
	for !p.closed && p.freePlaces() < p.reserve {
		if _, err := p.start(); err != nil {
			p.onError(err)
			return
		}
	}
}

// start adds a new supervisor to the pool.
func (p *pool) start() (*supervisorProcess, error) {
	if p.closed {
		return nil, errClosed
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	control, far, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer far.Close()
	files := []*os.File{null, null, null, far}
	log, _ := memoryFile("log", nil) // nil where the system has no such files
	if log != nil {
		files[2] = log
	}
	s := &supervisorProcess{control: control, userNamespace: p.userNamespace, gone: make(chan struct{})}
	if s.process, err = startSupervisorProcess(files, s.userNamespace); err != nil {
		closeFiles(log)
		return nil, errors.Join(err, control.Close())
	}
	s.id, _ = proctree.Identify(s.process.Pid) // watch handles one that has ended
	tagForReaping(s.id)
	s.idle = time.AfterFunc(p.idleTimeout, func() { p.endIfIdle(s) })
	p.all, p.watched[s] = append(p.all, s), true
	p.wg.Go(func() { p.watch(s, log) })
	return s, nil
}

// watch reaps a supervisor when it ends.
func (p *pool) watch(s *supervisorProcess, log *os.File) {
	defer close(s.gone)
	s.handover.readConfirmations(s.control)
	p.mu.Lock()
	p.remove(s)
	delete(p.watched, s)
	detached := s.detached
	p.mu.Unlock()
	if detached {
		_ = s.process.Release()
	} else {
		_, _ = s.process.Wait()
	}
	if log != nil {
		text := make([]byte, maxLogBytes)
		n, _ := log.ReadAt(text, 0)
		s.stderr = string(text[:n])
		_ = log.Close()
	}
}

// lastWords returns the error output of a supervisor that has died, or is just dying.
func (s *supervisorProcess) lastWords() string {
	if s == nil {
		return ""
	}
	select {
	case <-s.gone:
		return s.stderr
	case <-time.After(time.Second):
		return ""
	}
}
