package warmcall

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A slot is a task that runs warm calls in turn. It is launched like its first call, with another ID and
// with labels. Its later calls reach the worker in messages. These messages, and the Data of all that the
// worker reports about a slot, are lists of entries.

const (
	// SlotPrefix begins the ID of each slot.
	SlotPrefix = "meros.slot."
	// FirstCallLabel has the attempt that a slot is launched for, and TimeoutLabel the time limit of each
	// of its calls, if there is one.
	FirstCallLabel = "meros-first-call"
	TimeoutLabel   = "meros-call-timeout"

	// MaxSlotAge is the age from which a slot takes no further call.
	MaxSlotAge = 1500 * time.Millisecond
	// SlotIdleLimit is how long a worker waits for a slot's next call, whose message may be lost.
	SlotIdleLimit = 2 * time.Second
	// MaxSlotInput bounds the Data of a call in a slot. A larger call would gain nothing.
	MaxSlotInput = 16 << 10
)

// IsSlot reports whether an ID is that of a slot.
func IsSlot(id offer.TaskID) bool { return strings.HasPrefix(string(id), SlotPrefix) }

// QuickLabel is on the last status of a call that has ended quickly, in a worker that knows slots. Its
// value says whether the call had a time limit, which may be its role's.
const QuickLabel = "meros-quick"

var (
	quickWithLimit    = []resource.Label{{Key: QuickLabel, Value: "limited"}}
	quickWithoutLimit = []resource.Label{{Key: QuickLabel, Value: "unlimited"}}
)

// QuickLabels returns the labels of such a status. The caller must not change them.
func QuickLabels(limited bool) []resource.Label {
	if limited {
		return quickWithLimit
	}
	return quickWithoutLimit
}

// A Kind says what an Entry means.
type Kind byte

// The kinds of entry. A worker and its launcher may be of different releases, so the numbers must stay.
const (
	// Run has the Data of a slot's next call. RunChecked stands for that with the label ChecksFields.
	Run        Kind = 1
	RunChecked Kind = 2
	// Close ends an idle slot, and confirms that the end of its last turn is stored.
	Close Kind = 3
	// Ask has a slot with a call report that as running.
	Ask Kind = 4

	// Succeeded and Suspended end a turn. A status of any slot of the worker may carry them.
	Succeeded Kind = 5
	Suspended Kind = 6
	// Own says that the status which carries it is that of the turn, with the entry's Data.
	Own Kind = 7
	// Closed names the last turn of a slot that Close has ended.
	Closed Kind = 8
)

// A Turn is one attempt in a slot. Its number identifies it, since the ID of a job may be used again.
type Turn struct {
	Slot    offer.TaskID
	Number  int // from 1
	Attempt offer.TaskID
}

// An Entry is an order for a slot, or a report about one.
type Entry struct {
	Kind Kind
	Turn
	Message string
	Data    []byte
}

// listMark begins a list of entries. No page, report or result begins with it.
const listMark = 1

// IsList reports whether data is a list of entries.
func IsList(data []byte) bool { return len(data) > 0 && data[0] == listMark }

// Size is at least the number of bytes that Append adds.
func (e *Entry) Size() int { return 24 + len(e.Slot) + len(e.Attempt) + len(e.Message) + len(e.Data) }

// Append adds the entry to a list, which may be empty.
func (e *Entry) Append(list []byte) []byte {
	list = slices.Grow(list, e.Size())
	if len(list) == 0 {
		list = append(list, listMark)
	}
	list = binary.AppendUvarint(append(list, byte(e.Kind)), uint64(e.Number))
	list = appendField(list, e.Slot)
	list = appendField(list, e.Attempt)
	list = appendField(list, e.Message)
	return appendField(list, e.Data)
}

func appendField[T ~string | ~[]byte](list []byte, field T) []byte {
	return append(binary.AppendUvarint(list, uint64(len(field))), field...)
}

// Entries yields the entries of a list, up to the first that is malformed. They share no memory with the
// list, so a small one does not keep it alive.
func Entries(list []byte) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if !IsList(list) {
			return
		}
		for r := (listReader{rest: list[1:]}); len(r.rest) > 0; {
			e := r.entry()
			if r.malformed || !yield(e) {
				return
			}
		}
	}
}

type listReader struct {
	rest      []byte
	malformed bool
}

func (r *listReader) entry() (e Entry) {
	e.Kind, r.rest = Kind(r.rest[0]), r.rest[1:]
	e.Number = r.number()
	e.Slot = offer.TaskID(r.field())
	e.Attempt = offer.TaskID(r.field())
	e.Message = string(r.field())
	e.Data = append([]byte(nil), r.field()...)
	return e
}

func (r *listReader) number() int {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 || n > 1<<30 {
		r.malformed = true
		return 0
	}
	r.rest = r.rest[size:]
	return int(n)
}

func (r *listReader) field() (field []byte) {
	n := r.number()
	if n > len(r.rest) {
		r.malformed = true
		return nil
	}
	field, r.rest = r.rest[:n], r.rest[n:]
	return field
}

// Status returns the status that the entry's attempt would have had as a task of its own, given the one
// that carries the entry. It is false for an entry that says nothing about an attempt.
func (e *Entry) Status(carrier *offer.Status) (st offer.Status, ok bool) {
	st = *carrier
	st.TaskID, st.Data = e.Attempt, e.Data
	switch e.Kind {
	case Succeeded:
		st.State, st.Reason, st.Message = offer.Finished, offer.ReasonNone, ""
	case Suspended:
		st.State, st.Reason, st.Message = offer.Killed, offer.ReasonNone, e.Message
	case Own:
	default:
		return st, false
	}
	return st, true
}
