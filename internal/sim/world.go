package sim

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/offer"
)

// A World is one run. Everything in it happens on the goroutine that calls Run, one event after the other.
type World struct {
	cfg     Config
	random  *rand.Rand
	own     [64]*dice // of the classes of faults that draw from streams of their own
	ns      int64     // virtual time since epoch
	now     time.Time
	queue   events
	waiting int // events in the queue
	steps   int

	trace  trace
	struck map[Fault][]time.Duration // see Injected
	everOn Fault
	failed *Violation
	writer wire.Writer
	head   head
	sent   []byte // the last message that was carried, as it is on the wire; until the next

	snapshots int // how long the last was, in bytes

	log        *replicated
	masters    []*master
	slaves     []*slave
	frameworks []*framework
	twins      []*framework // second processes of some of them
	pair       *pair        // two instances that stand by for each other; nil: none
	overheard  [][]byte     // what strangers may repeat
	links      []*link
	lastLink   int
	calm       bool  // faults are over
	healed     int64 // since when
	round      int   // counts from 1; 0 before the first trouble
	swarm      swarm
	partitions []*partition
	history    history
	operator   operator
	Faults     int // injected so far
	counts     Counts
	states     States

	volumeWatcher VolumeWatcher // nil: none
}

// epoch is when every run begins.
var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// An event is a function that is due.
type event struct {
	at int64
	do func()
}

// events is a queue by time, and then by age, for times that never go back: a radix heap. Bucket i has what differs from the time of the last event
// that was taken in bit i-1 and in none above it, in order of age; so that bucket 0 has what is due at that time.
type events struct {
	last    int64
	filled  uint64 // bit i: bucket i is not empty
	buckets [64][]event
	taken   int // of bucket 0
}

func (q *events) push(e event) {
	i := bits.Len64(uint64(e.at ^ q.last))
	q.buckets[i] = append(q.buckets[i], e)
	q.filled |= 1 << i
}

// pop takes the next event, if there is one up to a time.
func (q *events) pop(until int64) (e event, ok bool) {
	if q.filled&1 == 0 {
		if q.filled == 0 {
			return e, false
		}
		i := bits.TrailingZeros64(q.filled)
		from := q.buckets[i]
		least := from[0].at
		for j := range from {
			least = min(least, from[j].at)
		}
		if least > until {
			return e, false
		}
		q.last = least
		q.filled &^= 1 << i
		for j := range from { // to buckets below, which are empty
			q.push(from[j])
		}
		clear(from)
		q.buckets[i] = from[:0]
	}
	due := q.buckets[0]
	e, due[q.taken] = due[q.taken], event{}
	if q.taken++; q.taken == len(due) {
		q.buckets[0], q.taken = due[:0], 0
		q.filled &^= 1
	}
	return e, true
}

// atNS runs do at a virtual time; at, at a time; after, a while from now.
func (w *World) atNS(ns int64, do func()) {
	w.queue.push(event{at: max(ns, w.ns), do: do})
	w.waiting++
}

// maxWaiting is a hundred times what a world of a thousand slaves has under way.
const maxWaiting = 1 << 20

func (w *World) at(t time.Time, do func()) { w.atNS(int64(t.Sub(epoch)), do) }

func (w *World) after(d time.Duration, do func()) { w.atNS(w.ns+int64(d), do) }

// until runs events up to a time, or to the first violation.
func (w *World) until(end time.Time) {
	last := int64(end.Sub(epoch))
	for w.failed == nil {
		e, ok := w.queue.pop(last)
		if !ok {
			break
		}
		if e.at != w.ns {
			w.ns, w.now = e.at, epoch.Add(time.Duration(e.at))
		}
		w.steps++
		if w.waiting--; w.waiting > maxWaiting {
			w.violate("steps", "more than %d things are under way at once: something repeats without end", maxWaiting)
			return
		}
		if w.steps > w.cfg.MaxSteps {
			w.violate("steps", "more than %d events: something repeats without end", w.cfg.MaxSteps)
			return
		}
		e.do()
	}
	if w.failed == nil {
		w.ns, w.now = last, end
	}
}

// chance is true with probability p. What cannot happen draws nothing: a class of faults that is not on leaves a seed as it was without it.
func (w *World) chance(p float64) bool { return p > 0 && w.random.Float64() < p }

func (w *World) between(lo, hi time.Duration) time.Duration { return dice{w.random}.between(lo, hi) }
func (w *World) mostly(lo, hi time.Duration) time.Duration  { return dice{w.random}.mostly(lo, hi) }

// A Violation is a rule that was broken.
type Violation struct {
	Rule string // number of the invariant, or a word
	Text string
	At   time.Duration // since the start of the run
	Step int
}

func (v *Violation) Error() string {
	return fmt.Sprintf("%s at %v (step %d): %s", v.Rule, v.At, v.Step, v.Text)
}

// violate notes the first broken rule; the run ends.
func (w *World) violate(rule, format string, args ...any) {
	if w.failed == nil {
		w.failed = &Violation{Rule: rule, Text: fmt.Sprintf(format, args...), At: w.now.Sub(epoch), Step: w.steps}
		w.note("VIOLATION", "%s: %s", rule, w.failed.Text)
	}
}

// A trace hashes everything that happens and keeps the last lines for people.
type trace struct {
	sum  uint64
	keep int
	last []traceLine
}

// A traceLine is laid out only when it is read.
type traceLine struct {
	ns              int64
	who, from, text string // from is the sender of a message, or empty
}

const (
	mixA = 0xa0761d6478bd642f
	mixB = 0xe7037ed1a0b428db
)

func (t *trace) word(x uint64) {
	hi, lo := bits.Mul64(t.sum^x^mixA, mixB)
	t.sum = (hi ^ lo) + mixA
}

// mix hashes bytes into the trace, eight at a time: a hash for comparing runs, not for strangers.
func (t *trace) mix(b []byte) {
	t.word(uint64(len(b)))
	for len(b) >= 8 {
		t.word(binary.LittleEndian.Uint64(b))
		b = b[8:]
	}
	var rest uint64
	for i, c := range b {
		rest |= uint64(c) << (8 * i)
	}
	t.word(rest)
}

func (t *trace) text(s string) {
	t.word(uint64(len(s)))
	for len(s) >= 8 {
		t.word(uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 | uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 |
			uint64(s[7])<<56)
		s = s[8:]
	}
	var rest uint64
	for i := range len(s) {
		rest |= uint64(s[i]) << (8 * i)
	}
	t.word(rest)
}

// value hashes one argument of a note without formatting it, where that is possible.
func (t *trace) value(v any) {
	switch v := v.(type) {
	case string:
		t.text(v)
	case offer.SlaveID:
		t.text(string(v))
	case offer.FrameworkID:
		t.text(string(v))
	case offer.TaskID:
		t.text(string(v))
	case offer.State:
		t.word(uint64(v))
	case offer.Reason:
		t.word(uint64(v))
	case int:
		t.word(uint64(v))
	case uint64:
		t.word(v)
	case time.Duration:
		t.word(uint64(v))
	default:
		t.text(fmt.Sprint(v))
	}
}

// note writes a line of the trace. It is formatted only where somebody is going to read it.
func (w *World) note(who, format string, args ...any) {
	t := &w.trace
	t.word(uint64(w.ns))
	t.text(who)
	t.text(format)
	for _, v := range args {
		t.value(v)
	}
	if t.keep > 0 {
		w.show(who, format, args...)
	}
}

// show writes a line for people, which is not part of the hash.
func (w *World) show(who, format string, args ...any) {
	if w.trace.keep > 0 {
		w.trace.add(traceLine{w.ns, who, "", fmt.Sprintf(format, args...)})
	}
}

// maxIdleLines is how many routine lines in a row are kept. An idle scheduler makes them for ever.
const maxIdleLines = 10

func (l traceLine) isEvent() bool {
	switch name, _, _ := strings.Cut(l.text, " "); name {
	case "Offers", "Decline", "Relay", "Reconcile":
		return false
	case "Update":
		return !strings.HasSuffix(l.text, " TASK_RUNNING 00000000") // without a UUID, it answers a Reconcile
	}
	return true
}

func (t *trace) add(l traceLine) {
	oldest := len(t.last) - maxIdleLines
	if !l.isEvent() && oldest >= 0 && !slices.ContainsFunc(t.last[oldest:], traceLine.isEvent) {
		t.last = slices.Delete(t.last, oldest, oldest+1)
	}
	if len(t.last) >= 2*t.keep {
		t.last = append(t.last[:0], t.last[t.keep:]...)
	}
	t.last = append(t.last, l)
}

func (t *trace) tail() (lines []string) {
	for _, l := range t.last[max(0, len(t.last)-max(0, t.keep)):] {
		if l.from != "" {
			l.text = "<- " + l.from + " " + l.text
		}
		lines = append(lines, fmt.Sprintf("%12.6f %-4s %s", time.Duration(l.ns).Seconds(), l.who, l.text))
	}
	return lines
}
