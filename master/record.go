package master

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/host/recording"
	"github.com/meros-project/meros/offer"
)

// Recorder configures the recording of a leader's input events, from which `meros replay` repeats
// its decisions. Recording is cheap and never blocks the master: if the disk cannot keep up, it
// stops and logs that. While recording, the state machine's clock is the wall clock at the start of
// the reign (leader epoch) plus the monotonic time since.
//
// The files contain everything that frameworks and slaves send, including commands and environments,
// so only their owner can read them. Each file can be replayed on its own, by the same build of the
// program.
type Recorder struct {
	// Dir is the directory for the files. It is created if needed, and must not be shared with
	// another master. Defaults to "", which records nothing.
	Dir string
	// MaxBytes is the approximate size of one file. A file may grow to twice the size of the state
	// that it begins with. Defaults to 256 MiB.
	MaxBytes int64
	// MaxFiles is how many files are kept; the oldest are removed. Defaults to 8.
	MaxFiles int
}

// minRecordBytes is the smallest MaxBytes that is not a mistake.
const minRecordBytes = 64 << 10

func (c Recorder) validate() error {
	bad := func(field string, value any, allowed string) error {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("master: Config.Recorder.%s %v: %s", field, value, allowed))
	}
	switch {
	case c.Dir == "" && (c.MaxBytes != 0 || c.MaxFiles != 0):
		return bad("Dir", `""`, "is required when MaxBytes or MaxFiles is set")
	case c.MaxBytes != 0 && c.MaxBytes < minRecordBytes:
		return bad("MaxBytes", c.MaxBytes, fmt.Sprintf("must be at least %d, or 0 for the default", minRecordBytes))
	case c.MaxFiles < 0:
		return bad("MaxFiles", c.MaxFiles, "must not be negative")
	}
	return nil
}

// clock returns the clock for an epoch. While recording, it is one whose times can be replayed.
func (m *Master) clock() func() time.Time {
	if m.cfg.Recorder.Dir == "" {
		return time.Now
	}
	return recording.Clock()
}

// startRecording begins to record the epoch. A master that cannot record still leads.
func (ep *epoch) startRecording(now time.Time) {
	c := ep.m.cfg.Recorder
	if c.Dir == "" {
		return
	}
	rec, err := recording.Start(recording.Config{Dir: c.Dir, MaxBytes: c.MaxBytes, MaxFiles: c.MaxFiles, Logger: ep.log}, now, ep.core.(*mastercore.Core))
	if err != nil {
		ep.log.Error("failed to start recording; this leader epoch (reign) is not recorded", "err", err)
		return
	}
	ep.recorder = rec
}

func (ep *epoch) stopRecording(err error) {
	if ep.recorder == nil {
		return
	}
	why := "the reign is over"
	if err != nil {
		why = err.Error()
	}
	ep.recorder.Close(why)
}
