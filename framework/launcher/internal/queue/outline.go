package queue

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer/keyvalue"
)

// outlinePage bounds the bytes that one call of Missing asks for.
const outlinePage = 2 << 20

// An Outline collects a store for LoadOutline, without the inputs of jobs that do not run and the
// large results of functions. Add takes the outline of each value. Complete then takes what Missing
// asks for, until that is nothing. Records are decoded as they arrive, so no page is kept.
type Outline struct {
	records   []storedRecord
	entries   []keyvalue.Entry // all else
	functions map[uint64]bool  // by the number of a template
	missing   []gap
}

// A storedRecord lacks its template.
type storedRecord struct {
	job      *record
	seq      uint64 // the job's, for sorting
	template uint64
	legacy   bool // it needs none
}

// A gap is a value of which the part from an offset on is needed.
type gap struct {
	outline kvtable.Excerpt
	offset  int
}

// Add takes the outline of a value.
func (o *Outline) Add(x kvtable.Excerpt) {
	o.noteTemplate(x)
	if uint64(len(x.Head)) == x.Length {
		o.addWhole(x)
		return
	}
	_, inputAt, length := splitHead(x.Head)
	tailAt := inputAt + length
	switch tail := int(x.Length) - tailAt; {
	case !strings.HasPrefix(x.Key, jobPrefix) || length < minCold || tail < 0:
		o.missing = append(o.missing, gap{x, 0})
	case tail > len(x.Tail):
		o.missing = append(o.missing, gap{x, tailAt})
	default:
		o.addCold(x, x.Tail[len(x.Tail)-tail:])
	}
}

// noteTemplate reads from the start of a template whether it is a function's.
func (o *Outline) noteTemplate(x kvtable.Excerpt) {
	if digits, is := strings.CutPrefix(x.Key, templatePrefix); is {
		var t template
		_ = decode(x.Head, t.code) // it may be cut short, and LoadOutline reports any damage
		if number, err := strconv.ParseUint(digits, 10, 63); err == nil && t.function {
			if o.functions == nil {
				o.functions = map[uint64]bool{}
			}
			o.functions[number] = true
		}
	}
}

// addWhole leaves records that it cannot decode to LoadOutline.
func (o *Outline) addWhole(x kvtable.Excerpt) {
	if strings.HasPrefix(x.Key, jobPrefix) {
		if s, err := decodeStored(x.Key, x.Head); err == nil {
			o.addRecord(s)
			return
		}
	}
	o.entries = append(o.entries, keyvalue.Entry{Key: x.Key, Value: x.Head})
}

func (o *Outline) addRecord(s storedRecord) {
	if r := s.job.run; o.functions[s.template] && s.job.finished() && len(r.ends) == 1 {
		if e := &r.ends[0]; e.succeeded() && len(e.Data) >= minCold {
			r.dropResult()
		}
	}
	s.job.detach()
	o.records = append(o.records, s)
}

// splitHead finds the input in the start of a record, and the field before it that has its length.
// All is zero for any other value.
func splitHead(head []byte) (lengthAt, inputAt, length int) {
	c, err := newReader(head)
	if err != nil {
		return 0, 0, 0
	}
	new(record).codeHead(c, new(uint64))
	lengthAt = len(head) - len(c.buf)
	number(c, &length)
	if c.bad || length < 0 || length > kvtable.MaxCommit {
		return 0, 0, 0
	}
	return lengthAt, len(head) - len(c.buf), length
}

// addCold adds a record without its input, unless the job needs that at once.
func (o *Outline) addCold(x kvtable.Excerpt, tail []byte) {
	lengthAt, inputAt, length := splitHead(x.Head)
	value := slices.Concat(x.Head[:lengthAt], []byte{0}, tail)
	s, err := decodeStored(x.Key, value)
	j := s.job
	if err != nil || j.launched() || j.isArray() {
		o.missing = append(o.missing, gap{x, 0})
		return
	}
	j.storedHead = crc32.ChecksumIEEE(x.Head[:inputAt])
	j.data.cold = &coldInput{length: int32(length), head: j.storedHead, prefix: keptprefix.Before(int(x.Length), x.Sum, tail)}
	j.bytes += int32(length)
	o.addRecord(s)
}

// Missing returns the next places that have to be read.
func (o *Outline) Missing() (places []kvtable.Place) {
	bytes := 0
	for _, g := range o.missing {
		if len(places) == fetchRecords || bytes >= outlinePage {
			break
		}
		bytes += int(g.outline.Length) - g.offset
		places = append(places, kvtable.Place{Key: g.outline.Key, Offset: uint64(g.offset)})
	}
	return places
}

// Complete takes the values at the places of Missing.
func (o *Outline) Complete(found []kvtable.Excerpt) error {
	for _, x := range found {
		if len(o.missing) == 0 || !o.missing[0].isFilledBy(x) {
			return fmt.Errorf("entry %.80q has changed while the store was read", x.Key)
		}
		g := o.missing[0]
		o.missing[0], o.missing = gap{}, o.missing[1:]
		if g.offset > 0 {
			o.addCold(g.outline, x.Head)
		} else {
			o.addWhole(x)
		}
	}
	return nil
}

func (g *gap) isFilledBy(x kvtable.Excerpt) bool {
	same := x.Key == g.outline.Key && x.Length == g.outline.Length && x.Sum == g.outline.Sum
	return same && g.offset+len(x.Head) == int(x.Length)
}

// Len returns the number of entries.
func (o *Outline) Len() int { return len(o.records) + len(o.entries) }

// Whole returns the Outline of a store that was read in full.
func Whole(entries []keyvalue.Entry) *Outline { return &Outline{entries: entries} }
