package recording

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/image"
	"github.com/meros-project/meros/internal/mastercore"
	"github.com/meros-project/meros/internal/wire"
)

// Config of a Recorder. Dir is required; a zero in any other field means its default.
type Config struct {
	Dir      string        // for files of this master alone; made if it is not there
	MaxBytes int64         // of one file, about; twice its checkpoint if that is more. Defaults to DefaultMaxBytes
	MaxFiles int           // older ones are removed. Defaults to DefaultMaxFiles
	Queue    int           // bytes that may wait for the disk, without checkpoints. Defaults to 16 MiB
	Retry    time.Duration // how long after a cut the recording begins again, at the least. Defaults to 10 s
	Logger   *slog.Logger  // defaults to none
	Release  func([]byte)  // is given the bytes of a Frame when they are needed no more. Defaults to nothing

	open   func(path string) (file, error) // of tests; defaults to the file system
	events int64                           // of tests: bytes of events in a file, whatever the size of its checkpoint
}

// Defaults of Config.
const (
	DefaultMaxBytes = 64 << 20
	DefaultMaxFiles = 16
)

func (c Config) withDefaults() Config {
	c.MaxBytes = cmp.Or(c.MaxBytes, DefaultMaxBytes)
	c.MaxFiles = cmp.Or(c.MaxFiles, DefaultMaxFiles)
	c.Queue = cmp.Or(c.Queue, 16<<20)
	c.Retry = cmp.Or(c.Retry, 10*time.Second)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Release == nil {
		c.Release = func([]byte) {}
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
func Images() (*image.Codec[mastercore.Core], error) {
	return image.New[mastercore.Core](mastercore.StateTypes(), image.Field{Package: "github.com/tidwall/btree", Name: "isoid"})
}

// A Frame is what came over a connection at once. Its messages that are events of the core are stepped one after the other, the Frame in the
// place of the first; they are recorded by the frame's bytes, which costs no more than a copy.
type Frame struct {
	mastercore.Received // the first event

	bytes   []byte
	last    int   // counts messages from 0: the last that is an event
	skipped []int // messages before it that are none, in order
}

// NewFrame returns the frame whose message i, counted from 0, is the first event. Its bytes are as wire.DecodeBatch reads them, and must not
// change until they are given to Config.Release.
func NewFrame(bytes []byte, i int, first mastercore.Received) *Frame {
	f := &Frame{Received: first, bytes: bytes, last: -1}
	f.Add(i)
	return f
}

// Add says that message i is the next event. It is called before the frame is stepped.
func (f *Frame) Add(i int) {
	for f.last++; f.last < i; f.last++ {
		f.skipped = append(f.skipped, f.last)
	}
}

// A Recorder records one core from Start to Close. Step, Settled and Close are called by one goroutine, and nobody else steps the core.
type Recorder struct {
	cfg    Config
	core   *mastercore.Core
	images *image.Codec[mastercore.Core]
	event  []byte // scratch
	lastAt int64
	files  int

	digest  digest
	now     time.Time // of the last event
	frame   *Frame    // whose events come next; nil for none
	message int       // of the frame, after the last that was stepped
	plain   int       // messages before this one need no more than an entry, if the clock stands still

	wake chan struct{} // capacity 1
	stop chan struct{}
	done chan struct{}

	// Of the goroutine that steps the core while held, so that an event costs no lock; otherwise under mu.
	on     bool
	block  []byte // entries that were not handed over
	sum    uint32 // the checksum of the block's first bytes
	summed int    // which are so many
	framed bool   // the frame stands in the block
	size   int64  // of the file at hand, as far as it was handed over
	limit  int64
	why    string // there is a gap
	since  time.Time
	missed uint64

	free    chan []byte  // blocks that were written
	waiting atomic.Int64 // bytes of blocks in queue and on their way

	mu     sync.Mutex
	held   bool
	broken string // what the disk failed with
	queue  []piece
}

// piece is what goes to the disk in one go: the beginning of a file, a block, or the end of a file.
type piece struct {
	header *Header
	parts  [][]byte // of the checkpoint
	block  []byte
	end    string
}

// Start begins to record with the core as it is. It must not be stepped before Start has returned. The error is that of a core that cannot be
// kept, which is a mistake in this program.
func Start(cfg Config, now time.Time, core *mastercore.Core) (*Recorder, error) {
	images, err := Images()
	if err != nil {
		return nil, err
	}
	r := &Recorder{cfg: cfg.withDefaults(), now: now, core: core, images: images, digest: newDigest(), wake: make(chan struct{}, 1), stop: make(chan struct{}),
		done: make(chan struct{}), free: make(chan []byte, 4)}
	if err := r.begin(); err != nil {
		return nil, err
	}
	r.Settled()
	go r.write()
	return r, nil
}

// begin opens the next file with a checkpoint.
func (r *Recorder) begin() error {
	state := parts{spare: r.spare}
	if err := r.images.Stream(r.core, state.add); err != nil {
		return fmt.Errorf("recording: checkpoint: %w", err)
	}
	r.files++
	about := r.core.Look().Summary()
	h := &Header{Build: r.images.Fingerprint(), Version: programVersion(), Cluster: about.Cluster, Reign: about.Reign, Master: about.Master, File: r.files,
		At: r.now, Checkpoint: state.size}
	r.digest.reset()
	r.hold()
	if r.on {
		r.hand()
		r.push(piece{end: "the next file goes on"})
	}
	r.size, r.limit = state.size, max(r.cfg.MaxBytes, 2*state.size)
	if r.cfg.events > 0 {
		r.limit = r.size + r.cfg.events
	}
	h.Gap, h.Missed = r.why, r.missed
	r.on, r.why, r.missed = true, "", 0
	r.push(piece{header: h, parts: state.blocks})
	return nil
}

// hold takes what belongs to the goroutine that steps the core, until Settled.
func (r *Recorder) hold() {
	if r.held {
		return
	}
	r.mu.Lock()
	r.held = true
	broken := r.broken
	r.broken = ""
	r.mu.Unlock()
	if broken != "" && r.on {
		r.cut(broken)
	}
}

// push queues a piece.
func (r *Recorder) push(p piece) {
	r.mu.Lock()
	r.queue = append(r.queue, p)
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// hand queues the block at hand.
func (r *Recorder) hand() {
	if p, ok := r.cutOff(); ok {
		r.push(p)
	}
}

// cutOff takes the block at hand.
func (r *Recorder) cutOff() (piece, bool) {
	if len(r.block) == 0 {
		return piece{}, false
	}
	r.addUp()
	frame(r.block, r.sum)
	p := piece{block: r.block}
	r.waiting.Add(int64(len(r.block)))
	r.size += int64(len(r.block))
	r.block, r.framed = nil, false
	return p, true
}

// Step steps the core, as Core.Step does, and records it. The event stands in the recording before the core sees it, for the case that it
// panics.
func (r *Recorder) Step(now time.Time, ev mastercore.Event, out []mastercore.Effect) []mastercore.Effect {
	if r.message < r.plain && now == r.now { // most events of a busy master
		r.message++
		r.block = append(r.block, entryMessage, 0, 0, 0, 0, 0)
	} else if ev = r.enter(now, ev); !r.on {
		r.missed++
		return r.core.Step(now, ev, out)
	}
	n := len(out)
	out = r.core.Step(now, ev, out)
	sum := r.digest.add(out[n:])
	binary.LittleEndian.PutUint32(r.block[len(r.block)-4:], sum)
	return out
}

// plainRun bounds the messages between two looks at the size of the block.
const plainRun = 256

// enter makes the entry of an event, unless the recording is cut, and returns the event as the core knows it.
func (r *Recorder) enter(now time.Time, ev mastercore.Event) mastercore.Event {
	r.hold()
	r.now, r.plain = now, 0
	if n := len(r.block); n >= maxBody-blockSize || r.cfg.events > 0 && int64(n) >= r.cfg.events {
		r.hand() // even amid a frame, which then stands again in the next block
	}
	if f, ok := ev.(*Frame); ok {
		ev, r.frame, r.message, r.framed = f.Received, f, 0, false
	}
	f := r.frame
	if f == nil {
		if r.on {
			r.enterEvent(ev)
		}
		return ev
	}
	i := r.message
	for len(f.skipped) > 0 && f.skipped[0] == i {
		i, f.skipped = i+1, f.skipped[1:]
	}
	if r.on {
		r.enterMessage(f, i)
	}
	if r.message = i + 1; i == f.last {
		r.frame = nil
		r.cfg.Release(f.bytes)
	}
	return ev
}

func (r *Recorder) enterEvent(ev mastercore.Event) {
	var err error
	if r.event, err = wire.AppendEvent(r.event[:0], ev); err != nil {
		r.cut(fmt.Sprintf("an event cannot be recorded: %v", err))
	} else if r.room(len(r.event)) {
		b := binary.AppendUvarint(r.stamp(append(r.block, entryEvent)), uint64(len(r.event)))
		r.block = append(append(b, r.event...), 0, 0, 0, 0)
	}
}

func (r *Recorder) enterMessage(f *Frame, i int) {
	skip := i - r.message
	if !r.framed {
		if !r.room(len(f.Principal) + len(f.bytes)) {
			return
		}
		b := binary.AppendUvarint(append(r.block, entryFrame), uint64(f.Conn))
		b = append(binary.AppendUvarint(b, uint64(len(f.Principal))), f.Principal...)
		r.block = append(binary.AppendUvarint(b, uint64(len(f.bytes))), f.bytes...)
		r.framed, skip = true, i
		r.addUp()
	}
	r.block = append(r.stamp(binary.AppendUvarint(r.block, uint64(entryMessage+skip))), 0, 0, 0, 0)
	if r.plain = min(f.last, i+plainRun); len(f.skipped) > 0 {
		r.plain = min(r.plain, f.skipped[0])
	}
}

// stamp appends how long after the entry before this one is.
func (r *Recorder) stamp(b []byte) []byte {
	before := r.lastAt
	r.lastAt = r.now.UnixNano()
	return binary.AppendVarint(b, r.lastAt-before)
}

// room makes room in the block for an entry of about so many bytes; false when the event is not recorded.
func (r *Recorder) room(size int) bool {
	const most = maxBody - 2*blockSize // an entry of that size is alone in its block, with what the messages of a frame add
	if size > most {
		r.cut(fmt.Sprintf("an event of %d bytes cannot be recorded (allowed: %d)", size, most))
	} else if wait := int(r.waiting.Load()) + len(r.block); wait+size > r.cfg.Queue {
		r.cut(fmt.Sprintf("the disk did not keep up: %d bytes wait", wait))
	}
	if !r.on {
		return false
	}
	if len(r.block)+size > blockSize {
		r.hand()
	}
	if len(r.block) > 0 {
		return true
	}
	if r.block == nil {
		r.block = r.spare()
	}
	r.lastAt, r.sum, r.summed = r.now.UnixNano(), 0, blockFrame
	r.block = append(r.block[:0], make([]byte, blockFrame)...)
	r.block = binary.LittleEndian.AppendUint64(append(r.block, blockEvents), uint64(r.lastAt))
	return true
}

// addUp adds to the block's checksum what is new in it; soon, while the processor has it at hand.
func (r *Recorder) addUp() {
	r.sum = checksum(r.sum, r.block[r.summed:])
	r.summed = len(r.block)
}

// spare returns memory for a block, used before if there is some.
func (r *Recorder) spare() []byte {
	select {
	case b := <-r.free:
		return b
	default:
		return aligned(blockSize + blockSpare + padding)
	}
}

// blockSpare is what a block has room for beyond blockSize: what the messages of its last frame add.
const blockSpare = 16 << 10

// cut ends the file at hand visibly. What was queued before is still written, if the disk comes back.
func (r *Recorder) cut(why string) {
	r.cfg.Logger.Warn("the recording is cut; the master goes on", "why", why)
	r.hand()
	r.on, r.why, r.since, r.missed = false, why, time.Now(), 0
	r.push(piece{end: why})
}

// Settled is called after each batch of steps: the moment for a new file, when the one at hand is full or a while after the recording was
// cut. What was recorded before it reaches the disk within a second, if the disk keeps up.
func (r *Recorder) Settled() {
	r.hold()
	r.plain = 0
	if r.on && r.size+int64(len(r.block)) >= r.limit || !r.on && r.idle() && time.Since(r.since) >= r.cfg.Retry {
		if err := r.begin(); err != nil {
			r.cut(err.Error())
		}
	}
	r.mu.Lock()
	r.held = false
	r.mu.Unlock()
}

// idle reports whether all that was queued is written.
func (r *Recorder) idle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queue) == 0 && r.waiting.Load() == 0
}

// closeTimeout is how long Close waits for the disk.
const closeTimeout = 2 * time.Second

// Close ends the recording with a reason and waits until it is written. A disk that hangs is waited for two seconds; then the goroutine that
// writes is left behind, until the disk comes back.
func (r *Recorder) Close(why string) {
	r.hold()
	if r.on {
		r.hand()
		r.push(piece{end: why})
	}
	r.on, r.plain = false, 0
	close(r.stop)
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-r.done:
	case <-timer.C:
		r.cfg.Logger.Error("the disk of the recording hangs; its last events are not written", "dir", r.cfg.Dir)
	}
}
