package queue

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// formatVersion is the first byte of a record, a template and a rate. Fields are positional, so a
// record's new ones go into extra, with which it has extraVersion. The records of earlier releases are
// JSON, and begin with '{'.
const (
	formatVersion = 1
	extraVersion  = 2
	// groupArrayVersion has the layout of extraVersion. It made an earlier release refuse an array of
	// groups, and is now part of the format.
	groupArrayVersion = 3
	// roundVersion has that layout too. It made an earlier release refuse a workflow that has
	// continued, and is now part of the format.
	roundVersion = 4
)

var (
	errMalformed   = errors.New("it is cut short or malformed")
	errNewerFormat = errors.New("its format is not known to this release")
)

// A coder writes or reads fields, so that one function defines both directions of a format.
type coder struct {
	buf     []byte // what was written, or what is left to read
	reading bool
	extra   bool // it reads a value of extraVersion
	bad     bool
}

func newWriter(size int) *coder {
	c := newCoder(size)
	c.buf = append(c.buf, formatVersion)
	return c
}

// newCoder returns a writer with room for size bytes. A typical record of a launched job takes one
// allocation. A smaller one would waste too much, since a store may keep the buffer.
func newCoder(size int) *coder {
	const room = 192
	if size > room || size < room/2 {
		return &coder{buf: make([]byte, 0, size)}
	}
	c := new(struct {
		coder
		room [room]byte
	})
	c.buf = c.room[:0]
	return &c.coder
}

func newReader(value []byte) (*coder, error) {
	if len(value) == 0 || value[0] < formatVersion {
		return nil, errMalformed
	}
	if value[0] > roundVersion {
		return nil, errNewerFormat
	}
	return &coder{buf: value[1:], reading: true, extra: value[0] >= extraVersion}, nil
}

func (c *coder) close() error {
	if c.bad || len(c.buf) > 0 {
		return errMalformed
	}
	return nil
}

func number[T ~int | ~int64 | ~uint32 | ~uint64](c *coder, v *T) {
	if !c.reading {
		c.appendVarint(int64(*v))
		return
	}
	x, n := binary.Varint(c.buf)
	if n <= 0 {
		c.bad, c.buf = true, nil
		return
	}
	*v, c.buf = T(x), c.buf[n:]
}

// appendVarint appends the usual small number in place, which needs no write barrier.
func (c *coder) appendVarint(x int64) {
	if 0 <= x && x < 64 {
		c.buf = append(c.buf, byte(x<<1))
		return
	}
	c.buf = binary.AppendVarint(c.buf, x)
}

// length codes a count of things, of which each takes at least a byte.
func (c *coder) length(n int) int {
	number(c, &n)
	if c.reading && (n < 0 || n > len(c.buf)) {
		c.bad, c.buf = true, nil
		return 0
	}
	return n
}

// bytes does not copy what it reads: the store never changes a value.
func (c *coder) bytes(v *[]byte) {
	switch n := c.length(len(*v)); {
	case !c.reading:
		c.buf = append(c.buf, *v...)
	case n > 0:
		*v, c.buf = c.buf[:n:n], c.buf[n:]
	}
}

func text[T ~string](c *coder, v *T) {
	if n := c.length(len(*v)); c.reading {
		*v, c.buf = T(c.buf[:n]), c.buf[n:]
	} else {
		c.buf = append(c.buf, *v...)
	}
}

// flags may gain further ones without a new version: a reader ignores those that it does not know.
func (c *coder) flags(flags ...*bool) {
	bits := 0
	for i, f := range flags {
		if *f {
			bits |= 1 << i
		}
	}
	number(c, &bits)
	for i, f := range flags {
		*f = bits>>i&1 == 1
	}
}

func list[T any](c *coder, v *[]T, code func(*T, *coder)) {
	if n := c.length(len(*v)); c.reading && n > 0 {
		*v = make([]T, n)
	}
	for i := range *v {
		code(&(*v)[i], c)
	}
}

func optional[T any](c *coder, v **T, code func(*T, *coder)) {
	present := *v != nil
	c.flags(&present)
	if present && c.reading {
		*v = new(T)
	}
	if present {
		code(*v, c)
	}
}

// codeJSON is for values that are rare, and whose types may gain fields.
func codeJSON[T any](v *T, c *coder) {
	var raw []byte
	if !c.reading {
		raw = sparse.Encode(v)
	}
	c.bytes(&raw)
	if c.reading && json.Unmarshal(raw, v) != nil {
		c.bad = true
	}
}

// encodeParts returns the record's encoding in three parts, without copying its input. The job must
// not be cold.
func (j *record) encodeParts() (head, input, tail []byte) {
	j.mustHaveResult()
	if !j.isMember() {
		input = j.data.bytes()
	}
	head, tail = j.encodeFrame()
	return head, input, tail
}

// encodeFrame returns what precedes the input and what follows it.
func (j *record) encodeFrame() (head, tail []byte) {
	size, input := 32+len(j.packed), 0
	if j.run != nil {
		size += 64 + len(j.id)
		if len(j.run.ends) > 0 {
			size += len(j.run.ends[0].Data)
		}
	}
	if !j.isMember() {
		input = j.data.len()
	}
	if input < minKeptPrefix {
		size += input // for joinParts
	}
	c, template := newWriter(size), j.template.number
	j.codeHead(c, &template)
	c.length(input)
	inputAt := len(c.buf)
	j.codeTail(c)
	j.appendExtra(c)
	return c.buf[:inputAt], c.buf[inputAt:]
}

// joinParts uses up the results of encodeParts, whose head and tail are neighbours in one buffer.
func joinParts(head, input, tail []byte) []byte {
	return slices.Insert(head[:len(head)+len(tail)], len(head), input...)
}

// decodeFields undoes encode. The record lacks its ID and its template, whose number is returned.
func decodeFields(value []byte) (j *record, template uint64, err error) {
	j = new(record)
	err = decode(value, func(c *coder) {
		j.codeHead(c, &template)
		c.bytes(&j.data.hot)
		j.codeTail(c)
		j.readExtra(c)
	})
	return j, template, err
}

func (j *record) codeHead(c *coder, template *uint64) {
	number(c, &j.seq)
	number(c, &j.submitted)
	number(c, template)
	c.flags(&j.tied, &j.noHash, &j.origin.ChecksFields, &j.origin.RawInput, &j.origin.CarriedOver)
}

func (j *record) codeTail(c *coder) {
	optional(c, &j.options, (*options).code)
	if j.packed != nil {
		optional(c, new(j.packed.unpack()), (*run).code)
		return
	}
	optional(c, &j.run, (*run).code)
}

// codeContent codes the options that decide whether a repeated submission is the same.
func (o *options) codeContent(c *coder) {
	list(c, &o.after, codeID)
	list(c, &o.labels, codeLabel)
	text(c, &o.limit.Key)
	number(c, &o.limit.Running)
	number(c, &o.limit.Starts)
	number(c, &o.limit.Per)
	optional(c, &o.array, func(a *core.Array, c *coder) {
		number(c, &a.First)
		number(c, &a.Last)
		number(c, &a.Step)
		number(c, &a.Parallel)
	})
}

func (o *options) code(c *coder) {
	o.codeContent(c)
	list(c, &o.headers, codeLabel)
	number(c, &o.start)
	text(c, &o.parent)
	number(c, &o.depth)
	number(c, &o.digest)
	number(c, &o.member)
	number(c, &o.index)
}

func codeID(id *string, c *coder) { text(c, id) }

func codeLabel(l *resource.Label, c *coder) {
	text(c, &l.Key)
	text(c, &l.Value)
}

func (r *run) code(c *coder) {
	c.flags(&r.suspended, &r.cancelled, &r.abandoned, &r.group)
	number(c, &r.attempts)
	number(c, &r.failures)
	number(c, &r.losses)
	number(c, &r.started)
	list(c, &r.at, codePlace)
	list(c, &r.past, (*attempt).code)
	number(c, &r.notBefore)
	optional(c, &r.policy, codeJSON)
	optional(c, &r.progress, (*progress).code)
	list(c, &r.ends, (*end).code)
	number(c, &r.ended)
	list(c, &r.unmet, codeID)
	number(c, &r.expanded)
	c.bytes(&r.hash)
}

func codePlace(p *core.Placed, c *coder) {
	text(c, &p.Task)
	number(c, &p.Attempt)
	text(c, &p.Slave)
	text(c, &p.Hostname)
	var launched int64
	if !p.Launched.IsZero() {
		launched = p.Launched.UnixMilli()
	}
	number(c, &launched)
	if c.reading && launched != 0 {
		p.Launched = time.UnixMilli(launched).UTC()
	}
	text(c, &p.Domain.Region)
	codeZone(p, c)
	list(c, &p.Attributes, codeJSON)
}

func (a *attempt) code(c *coder) {
	number(c, &a.number)
	text(c, &a.slave)
	text(c, &a.hostname)
	number(c, &a.started)
	number(c, &a.ended)
	text(c, &a.state)
	text(c, &a.reason)
	text(c, &a.message)
}

func (p *progress) code(c *coder) {
	number(c, &p.Done)
	number(c, &p.Total)
	text(c, &p.Note)
	c.bytes(&p.Checkpoint)
	number(c, &p.at)
}

func (e *end) code(c *coder) {
	text(c, &e.Member)
	text(c, &e.State)
	text(c, &e.Reason)
	text(c, &e.Message)
	c.bytes(&e.Data)
	optional(c, &e.Exit, func(exit *offer.Exit, c *coder) {
		number(c, &exit.Code)
		number(c, &exit.Signal)
	})
	text(c, &e.Slave)
	text(c, &e.Hostname)
}

func (t *template) code(c *coder) {
	c.flags(&t.group, &t.function)
	text(c, &t.name)
	number(c, &t.size)
	number(c, &t.priority)
	number(c, &t.shape)
	text(c, &t.text)
}

func (k *limitKey) code(c *coder) {
	number(c, &k.limit.Per)
	list(c, &k.starts, func(b *burst, c *coder) {
		number(c, &b.first)
		number(c, &b.last)
		number(c, &b.count)
	})
}
