package recording

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/internal/storage/memimage"
)

// Config of a Recorder. Dir is required; a zero in any other field means its default.
type Config struct {
	Dir      string        // for files of this master alone; made if it is not there
	MaxBytes int64         // of one file, about; twice its checkpoint if that is more. Defaults to DefaultMaxBytes
	MaxFiles int           // older ones are removed. Defaults to DefaultMaxFiles
	Queue    int           // bytes that may wait for the disk, without checkpoints. Defaults to 32 MiB
	Retry    time.Duration // how long after a cut the recording begins again, at the least. Defaults to 10 s
	Logger   *slog.Logger  // defaults to none

	open   func(path string) (file, error) // of tests; defaults to the file system
	events int64                           // of tests: bytes of events in a file, whatever the size of its checkpoint
}

// Defaults of Config. Each file costs a checkpoint, during which the core stands still, so that they are rather large than many.
const (
	DefaultMaxBytes = 256 << 20
	DefaultMaxFiles = 8
)

func (c Config) withDefaults() Config {
	c.MaxBytes = cmp.Or(c.MaxBytes, DefaultMaxBytes)
	c.MaxFiles = cmp.Or(c.MaxFiles, DefaultMaxFiles)
	c.Queue = cmp.Or(c.Queue, 32<<20)
	c.Retry = cmp.Or(c.Retry, 10*time.Second)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.open == nil {
		c.open = create
	}
	return c
}

// Clock returns a clock whose times can be recorded: the wall clock's at the moment of the call, moved on by the monotonic one. A core that
// is recorded must see no other.
func Clock() func() time.Time {
	began := time.Now()
	base := began.UTC().Round(0)
	return func() time.Time { return base.Add(time.Since(began)) }
}

// Images returns the codec of checkpoints.
func Images() (*memimage.Codec[mastercore.Core], error) {
	return memimage.New[mastercore.Core](mastercore.StateTypes())
}

// A Recorder records one core from Start to Close. Arrived is for any goroutine; the rest is called by the one that steps the core: Event
// before each step of a batch, then Effects, then Settled.
type Recorder struct {
	cfg    Config
	core   *mastercore.Core
	images *memimage.Codec[mastercore.Core]
	spool  *spool
	stop   chan struct{}
	done   chan struct{}

	digest  digest
	now     time.Time // of the last event
	left    int       // messages of the frame at hand, with those of the run
	run     int       // events of the last entry, while that is not complete
	longest int       // that the run may become
	from    int       // where its effects begin, in those of the batch
	entries []byte    // not yet in the spool
	events  uint64    // among them
	stamped int64     // the time of the file's last entry
	scratch []byte

	on     bool
	files  int
	limit  int64     // bytes of the file at hand
	why    string    // there is a gap
	since  time.Time // of the gap
	missed uint64
}

// Start begins to record with the core as it is. It must not be stepped before Start has returned. The error is that of a core that cannot be
// kept, which is a mistake in this program.
func Start(cfg Config, now time.Time, core *mastercore.Core) (*Recorder, error) {
	images, err := Images()
	if err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	r := &Recorder{cfg: cfg, core: core, images: images, spool: newSpool(cfg.Queue), stop: make(chan struct{}), done: make(chan struct{}),
		digest: newDigest(), now: now}
	if err := r.begin(); err != nil {
		return nil, errors.Join(err, r.spool.memory.close())
	}
	go r.write()
	return r, nil
}

// begin opens the next file with a checkpoint. No entries wait.
func (r *Recorder) begin() error {
	state := parts{spare: r.spool.memory.take}
	restore := r.core.ReplacePendingAccepts(redactOperations)
	err := r.images.Stream(r.core, state.add)
	restore()
	if err != nil {
		r.spool.memory.give(state.blocks...)
		return fmt.Errorf("recording: checkpoint: %w", err)
	}
	r.files++
	about := r.core.Look().Summary()
	r.spool.begin(&Header{Build: r.images.Fingerprint(), Version: programVersion(), Cluster: about.Cluster, Reign: about.Reign, Master: about.Master,
		File: r.files, At: r.now, Checkpoint: state.size, Gap: r.why, Missed: r.missed}, state.blocks)
	r.limit = max(r.cfg.MaxBytes, 2*state.size)
	if r.cfg.events > 0 {
		r.limit = state.size + r.cfg.events
	}
	r.on, r.why, r.missed = true, "", 0
	r.digest.sum, r.stamped, r.left = 0, 0, 0
	return nil
}

// arrival stands in the place of the first event of a frame that is in a file.
type arrival struct {
	mastercore.Event
	file, messages int
	number         uint64 // among the frames of the file
}

// Arrived makes it cheap to record what came over a connection at once: it copies the frame, as wire.DecodeBatch reads it, while the processor
// has it at hand, so that Event need not encode its messages again. The events are a Received for each of them, in order, and are to be stepped
// one after the other. The first is changed into one that only Event and Plain understand.
func (r *Recorder) Arrived(frame []byte, events []mastercore.Event) {
	if slices.ContainsFunc(events, hasSecrets) {
		return // each event is then encoded, without them
	}
	from := events[0].(mastercore.Received)
	if file, number := r.spool.frame(from.Conn, from.Principal, frame); file != 0 {
		events[0] = &arrival{Event: events[0], file: file, number: number, messages: len(events)}
	}
}

// Plain is an event as it was before Arrived.
func Plain(ev mastercore.Event) mastercore.Event {
	if a, ok := ev.(*arrival); ok {
		return a.Event
	}
	return ev
}

// maxRun bounds a run: messages of one frame that are stepped at the same time, and have one entry and one digest.
const maxRun = 16

// Follows is Event for most events of a busy master, small enough to be inlined: it reports whether the event at this time goes on with the run
// at hand. If not, call Event.
func (r *Recorder) Follows(now time.Time) bool {
	if r.run >= r.longest || now != r.now {
		return false
	}
	r.run++
	return true
}

// Event records an event that is about to be stepped, and returns it as the core knows it. The effects are those of the batch so far, to which
// the step will append its own.
func (r *Recorder) Event(now time.Time, ev mastercore.Event, effects []mastercore.Effect) mastercore.Event {
	r.Effects(effects)
	r.now = now
	if r.enter(ev); r.on {
		r.run, r.longest, r.from = 1, min(r.left, maxRun), len(effects)
	} else {
		r.missed++
	}
	return Plain(ev)
}

// Effects is given all effects of a batch of steps, before they are performed. It need not be called for none.
func (r *Recorder) Effects(effects []mastercore.Effect) {
	if r.run > 0 {
		r.endRun(r.digest.add(effects[r.from:]))
	}
}

// endRun completes the last entry.
func (r *Recorder) endRun(digest uint32) {
	r.entries = binary.LittleEndian.AppendUint32(append(r.entries, byte(r.run)), digest)
	r.events += uint64(r.run)
	r.left, r.run, r.longest = max(0, r.left-r.run), 0, 0
}

// gathered is how many bytes of entries go to the spool without waiting for the end of their batch.
const gathered = 32 << 10

// enter begins the entry of an event, unless the recording is cut.
func (r *Recorder) enter(ev mastercore.Event) {
	if len(r.entries) >= gathered {
		r.hand()
	}
	a, _ := ev.(*arrival)
	switch {
	case !r.on:
	case r.left > 0:
		r.stamp(entryNext)
	case a != nil && a.file == r.files:
		r.left = a.messages
		r.stamp(entryFirst)
		r.entries = binary.AppendUvarint(r.entries, a.number)
	default: // also the messages of a frame that stands in the file before
		var err error
		if r.scratch, err = wire.AppendEvent(r.scratch[:0], redact(Plain(ev))); err == nil && len(r.scratch) > maxEntry {
			err = fmt.Errorf("it has %d bytes (allowed: %d)", len(r.scratch), maxEntry)
		}
		if err != nil {
			if r.hand(); r.on {
				r.cut(fmt.Sprintf("an event cannot be recorded: %v", err))
			}
			return
		}
		r.stamp(entryEvent)
		r.entries = append(binary.AppendUvarint(r.entries, uint64(len(r.scratch))), r.scratch...)
	}
}

// stamp begins an entry, with how long after the one before it is.
func (r *Recorder) stamp(kind byte) {
	before := r.stamped
	r.stamped = r.now.UnixNano()
	r.entries = binary.AppendVarint(append(r.entries, kind), r.stamped-before)
}

// hand gives the entries to the spool, and cuts the recording if that has no room or the disk has failed. It reports whether the file is full.
func (r *Recorder) hand() bool {
	size, err := r.spool.add(r.entries)
	if err != nil {
		r.cut(err.Error())
	}
	r.entries, r.events = r.entries[:0], 0
	return r.on && size >= r.limit
}

// cut ends the file at hand visibly. What is in the spool is still written, if the disk comes back.
func (r *Recorder) cut(why string) {
	r.cfg.Logger.Warn("recording stopped; the master keeps running", "why", why)
	r.on, r.left, r.why, r.since = false, 0, why, time.Now()
	r.missed += r.events
	r.spool.end(why)
}

// Settled is called after each batch of steps: the moment for a new file, when the one at hand is full or a while after the recording was
// cut. What was recorded before it reaches the disk within a second, if the disk keeps up.
func (r *Recorder) Settled() {
	r.Effects(nil)
	if r.on && r.hand() && r.spool.mayBegin() || !r.on && r.spool.idle() && time.Since(r.since) >= r.cfg.Retry {
		if err := r.begin(); err != nil {
			r.cut(err.Error())
		}
	}
}

// closeTimeout is how long Close waits for the disk.
const closeTimeout = 2 * time.Second

// Close ends the recording with a reason and waits until it is written. A disk that hangs is waited for two seconds; then the goroutine that
// writes is left behind, until the disk comes back.
func (r *Recorder) Close(why string) {
	if r.run > 0 { // the core has panicked
		r.endRun(0)
	}
	if r.on {
		r.hand()
	}
	r.spool.end(why)
	close(r.stop)
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-r.done:
	case <-timer.C:
		r.cfg.Logger.Error("the recording's disk is not responding; its last events are lost", "dir", r.cfg.Dir)
	}
}
