//go:build linux

package multihost

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
)

// A process is one node's program. Like a service of the machine it is started again a second after it has ended by itself; unless it had
// reason to, that is noted as a fault of the program.
type process struct {
	name    string
	space   netns.Space
	log     string
	command func() []string // at each start, because addresses change
	blame   func(string)    // told of an end that had no reason

	mu      sync.Mutex
	run     *proc.Process // the latest
	wanted  bool
	excused bool
	wg      sync.WaitGroup
}

const restartAfter = time.Second

// start starts the program and looks after it until stop or kill.
func (p *process) start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wanted = true
	return p.launch()
}

// launch starts the program once. The lock is held.
func (p *process) launch() error {
	line := p.command()
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir, cmd.Env = filepath.Dir(p.log), append(os.Environ(), "GOTRACEBACK=all")
	run, err := p.space.Start(cmd, p.log)
	if err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	p.run = run
	p.wg.Go(func() { p.attend(run) })
	return nil
}

func (p *process) attend(run *proc.Process) {
	state := run.Wait()
	p.mu.Lock()
	byItself, excused := p.wanted && p.run == run, p.excused // it may have been killed, and another started since
	p.mu.Unlock()
	if !byItself {
		return
	}
	if !excused {
		p.blame(fmt.Sprintf("%s has ended by itself (%v): %s", p.name, state, p.lastLine()))
	}
	time.Sleep(restartAfter)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.wanted && p.run == run {
		if err := p.launch(); err != nil {
			p.blame(err.Error())
		}
	}
}

func (p *process) lastLine() string { return proc.LastLine(p.log) }

// kill is kill -9; the program is not there any more when it returns.
func (p *process) kill() { p.end(syscall.SIGKILL, 0) }

// stop asks the program to end, and kills it if it has not after a while: false.
func (p *process) stop(patience time.Duration) bool { return p.end(syscall.SIGTERM, patience) }

func (p *process) end(s syscall.Signal, patience time.Duration) (itself bool) {
	p.mu.Lock()
	p.wanted = false
	run := p.run
	p.mu.Unlock()
	if run == nil {
		return true
	}
	_ = run.Signal(s)
	return run.AwaitExit(patience) == nil
}

func (p *process) signal(s syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.run.Signal(s)
}

// excuse says whether the program may end by itself from now on.
func (p *process) excuse(may bool) {
	p.mu.Lock()
	p.excused = may
	p.mu.Unlock()
}
