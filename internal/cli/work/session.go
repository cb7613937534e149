package work

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/term"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// A terminal is this program's own.
type terminal struct {
	in, out *os.File
}

func (t terminal) there() bool {
	return t.in != nil && t.out != nil && term.IsTerminal(int(t.in.Fd())) && term.IsTerminal(int(t.out.Fd()))
}

// size is zero where it is not known.
func (t terminal) size() offer.TerminalSize {
	columns, rows, err := term.GetSize(int(t.out.Fd()))
	if err != nil || rows < 0 || columns < 0 || rows > 1<<16-1 || columns > 1<<16-1 {
		return offer.TerminalSize{}
	}
	return offer.TerminalSize{Rows: uint16(rows), Columns: uint16(columns)}
}

// The keys that leave a task on whose terminal one types, one after the other: Ctrl-P, Ctrl-Q.
const (
	leaveFirst  = 16
	leaveSecond = 17
)

// feed sends the input until its end. It calls leave, unless that is nil, when the detach keys are typed.
func feed(s *client.Session, from io.Reader, leave func()) {
	b := make([]byte, 32<<10)
	half := false // the first of the keys was typed
	for {
		n, err := from.Read(b)
		typed := b[:n]
		if leave != nil && n > 0 {
			var left bool
			if typed, half, left = leaves(typed, half); left {
				leave()
				return
			}
		}
		if _, err := s.Write(typed); err != nil {
			return
		}
		if err != nil {
			_ = s.CloseStdin()
			return
		}
	}
}

// leaves looks for the keys to leave. The first is held back until the next is known.
func leaves(typed []byte, half bool) (rest []byte, stillHalf, left bool) {
	for _, key := range typed {
		switch {
		case half && key == leaveSecond:
			return nil, false, true
		case half:
			rest = append(rest, leaveFirst)
		}
		if half = key == leaveFirst; !half {
			rest = append(rest, key)
		}
	}
	return rest, half, false
}

// A talk is what a session does with this program's input, output and signals.
type talk struct {
	in          io.Reader // nil: nothing is sent
	out, errs   io.Writer
	own         terminal
	raw         bool // the terminal is the container's, as long as the session lasts
	leaves      bool // the keys to leave, and signals, end the session and not the command
	interrupted <-chan struct{}
	signal      func() syscall.Signal // which one has interrupted
}

// errLeft is how a session ends that was left.
var errLeft = errors.New("left")

// run talks to the session until it ends.
func (t *talk) run(s *client.Session) (offer.Exit, error) {
	defer s.Close()
	var left atomic.Bool
	leave := func() { left.Store(true); _ = s.Close() }
	stop, err := t.begin(s)
	if err != nil {
		return offer.Exit{}, err
	}
	defer stop()
	if t.in != nil && s.Stdin {
		var keys func()
		if t.leaves && t.raw {
			keys = leave
		}
		go feed(s, t.in, keys) // it may read for ever: the program ends
	}
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-t.interrupted:
			if t.leaves {
				leave()
			} else {
				_ = s.Signal(t.signal())
			}
		case <-ended:
		}
	}()
	exit, err := s.Wait(&checkedWriter{out: t.out}, &checkedWriter{out: t.errs})
	if err != nil && left.Load() {
		err = errLeft
	}
	return exit, err
}

// begin makes the terminal the container's.
func (t *talk) begin(s *client.Session) (stop func(), err error) {
	if !t.raw || !s.Terminal {
		return func() {}, nil
	}
	before, err := term.MakeRaw(int(t.own.in.Fd()))
	if err != nil {
		return nil, fmt.Errorf("terminal: %w", err)
	}
	changed, stopWatching := watchResize()
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			_ = s.Resize(t.own.size())
			select {
			case <-changed:
			case <-done:
				return
			}
		}
	})
	return func() {
		stopWatching()
		close(done)
		_ = s.Close() // a size that is being sent
		wg.Wait()
		_ = term.Restore(int(t.own.in.Fd()), before)
	}, nil
}

// statusOf is a command's exit status as this program's.
func statusOf(exit offer.Exit) error {
	switch {
	case exit.Signal != 0:
		return cmdutil.ExitCode(128 + exit.Signal)
	case exit.Code != 0:
		return cmdutil.ExitCode(exit.Code)
	}
	return nil
}
