package slurm

import (
	"errors"
	"io"
	"os"
	"syscall"

	"golang.org/x/term"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

var errTerminalLost = errors.New("the terminal cannot be read")

// sendInput gives every task the input.
func (s *step) sendInput() {
	if s.input == nil {
		s.broadcast(frame{EOF: true})
		return
	}

	shared := cmdutil.NewFanout(stepInput{step: s, isTyped: isTerminal(s.input)})
	copies := make([]io.ReadCloser, len(s.tasks))
	for i := range copies {
		copies[i], _ = shared.NewReader() // nothing has been read yet
	}
	for i, t := range s.tasks {
		go t.feed(copies[i])
	}
}

// feed sends a task its copy of the input, until either ends.
func (t *task) feed(input io.ReadCloser) {
	defer input.Close()
	buffer := make([]byte, chunkSize)
	for {
		n, err := input.Read(buffer)
		if err == io.EOF {
			_ = t.link.send(frame{EOF: true}) // it may have ended
		}
		if err != nil {
			return
		}

		_ = t.link.send(frame{Input: buffer[:n]})
		select {
		case <-t.taken:
		case <-t.ended:
			return
		}
	}
}

// A stepInput reads a step's input. If that fails, it kills the tasks, so that they do not take a part
// for the whole.
type stepInput struct {
	step    *step
	isTyped bool
}

func (in stepInput) Read(b []byte) (int, error) {
	s := in.step
	n, err := s.input.Read(b)
	switch {
	case err == nil:
	case in.isTyped && (err != io.EOF || !isTerminal(s.input)): // a closed terminal reads as an end too
		s.complain("%w; the tasks' input stays open", errTerminalLost)
		err = errTerminalLost
	case err == io.EOF || errors.Is(err, syscall.EBADF): // nohup opens the input for writing only
		err = io.EOF
	default:
		s.complain("the input cannot be read: %w", err)
		s.broadcast(frame{Signal: sigKill})
	}
	return n, err
}

func isTerminal(r io.Reader) bool {
	file, ok := r.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
