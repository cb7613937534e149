package offer

// Streams configures a task's standard input, output and error.
type Streams struct {
	// Stdin keeps the task's standard input open for clients that attach; otherwise it is empty.
	Stdin bool
	// Terminal gives the task a terminal of this size as its standard input, output and error; all
	// output then goes to stdout. Nil means none.
	Terminal *TerminalSize
	// OutputBytes is the size at which the sandbox's stdout and stderr are rotated to stdout.1,
	// stdout.2 and so on: from MinOutputBytes to MaxOutputBytes. Zero means the slave's default.
	OutputBytes int64
	// OutputFiles is how many of the renamed files are kept of each, at most MaxOutputFiles. Zero means the slave's default, negative none.
	OutputFiles int
}

// A TerminalSize is the size of a terminal in characters.
type TerminalSize struct{ Rows, Columns uint16 }

// The limits of Streams. The smallest file is one page, as with Mesos' logger.
const (
	MinOutputBytes = 4 << 10
	MaxOutputBytes = 1 << 40
	MaxOutputFiles = 100
)
