package offer

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MaxSignal is the highest number of a Signal.
const MaxSignal = 64

// A Signal is a Unix signal for a task that runs a command or a function.
type Signal struct {
	// Number is that of the signal on the slave's system, from 1 to MaxSignal.
	Number int `json:"number"`
	// All sends it to every process of the task. Otherwise only the first process gets it, so a shell
	// script can handle it while the program that it has started goes on.
	All bool `json:"all,omitempty"`
}

// Validate checks the number.
func (s Signal) Validate() error {
	if s.Number < 1 || s.Number > MaxSignal {
		return fmt.Errorf("signal %d: is out of range (allowed: 1 to %d)", s.Number, MaxSignal)
	}
	return nil
}

// A TimeWarning is a signal that a task gets once, some time before its MaxCompletion is over, so
// that it can save its work. The slave sends it without needing a master. A task that has no time
// limit gets none, and one that starts later than that gets it at once.
type TimeWarning struct {
	Signal Signal
	Before time.Duration
}

// Validate checks the signal and the time. It accepts nil.
func (w *TimeWarning) Validate() error {
	switch {
	case w == nil:
		return nil
	case w.Before <= 0:
		return fmt.Errorf("warning %v before the time limit: is too late (allowed: a time above zero)", w.Before)
	}
	return w.Signal.Validate()
}

// signalNames has Linux's signals by number, whatever the program runs on.
var signalNames = strings.Fields("- HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP " +
	"TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS")

// ParseSignal returns Linux's number for a signal such as SIGQUIT, quit, SIGRTMIN+3 or 3.
func ParseSignal(text string) (number int, ok bool) {
	const rtMin = 34 // as glibc and Docker number the real-time signals
	name := strings.TrimPrefix(strings.ToUpper(text), "SIG")
	number, err := strconv.Atoi(name)
	if err != nil {
		number = slices.Index(signalNames, name)
	}
	for prefix, base := range map[string]int{"RTMIN": rtMin, "RTMAX": MaxSignal} {
		if rest, found := strings.CutPrefix(name, prefix); found {
			if offset, err := strconv.ParseInt(cmp.Or(rest, "0"), 10, 8); err == nil && base+int(offset) >= rtMin {
				number = base + int(offset)
			}
		}
	}
	if number < 1 || number > MaxSignal {
		return 0, false
	}
	return number, true
}
