package work

import (
	"io"
	"os"
	"slices"

	"golang.org/x/term"
)

// A hangup holds the files of this program that were a terminal at its start. It tells a closed
// terminal, which meros run outlives, from a SIGHUP that a program sends to stop it.
type hangup []*os.File

func watchTerminal(files ...*os.File) hangup { return slices.DeleteFunc(files, isNoTerminal) }

func isNoTerminal(f *os.File) bool { return !term.IsTerminal(int(f.Fd())) }

// happened reports whether the terminal has closed. Its files then refuse every call.
func (h hangup) happened() bool { return slices.ContainsFunc(h, isNoTerminal) }

// writer returns out without its errors after a hangup, which also ends the readers of pipes.
func (h hangup) writer(out io.Writer) io.Writer { return &hangupWriter{h, out} }

type hangupWriter struct {
	terminal hangup
	out      io.Writer
}

func (w *hangupWriter) Write(p []byte) (int, error) {
	n, err := w.out.Write(p)
	if err != nil && w.terminal.happened() {
		return len(p), nil
	}
	return n, err
}
