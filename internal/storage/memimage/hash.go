package memimage

import (
	"encoding/binary"
	"math/bits"
	"reflect"
	"time"
	"unsafe"
)

// A Sum is values folded into 64 bits, from zero: equal values in the same order, also in another process, give equal sums.
type Sum uint64

// Word folds in a number.
func (s Sum) Word(w uint64) Sum {
	hi, lo := bits.Mul64(uint64(s)^w^0x9e3779b97f4a7c15, 0xd6e8feb86659fd93)
	return Sum(hi ^ lo ^ bits.RotateLeft64(w, 29))
}

// Text folds in a string.
func (s Sum) Text(text string) Sum {
	return s.Word(uint64(len(text))).bytes(unsafe.Slice(unsafe.StringData(text), len(text)))
}

func (s Sum) bytes(b []byte) Sum {
	for ; len(b) >= 8; b = b[8:] {
		s = s.Word(binary.LittleEndian.Uint64(b))
	}
	switch n := len(b); {
	case n >= 4:
		return s.Word(uint64(n)<<60 | uint64(binary.LittleEndian.Uint32(b)) | uint64(binary.LittleEndian.Uint32(b[n-4:]))<<28)
	case n > 0:
		return s.Word(uint64(n)<<60 | uint64(b[0]) | uint64(b[n/2])<<8 | uint64(b[n-1])<<16)
	}
	return s
}

// A Hasher folds values of any type into a Sum. Nil and empty slices, maps and strings are the same; times are told apart by their instants. It
// keeps what it learns of types, and is not safe for concurrent use.
type Hasher struct {
	plans *planner
	sum   Sum
	left  int
}

// NewHasher returns a Hasher.
func NewHasher() *Hasher { return &Hasher{plans: newPlanner()} }

// maxHashed bounds the pointers that are followed for one value, for the case that it has a cycle.
const maxHashed = 1 << 24

// Add folds what v points to into sum. A type with functions or channels panics: it has no content to compare.
func Add[T any](h *Hasher, sum Sum, v *T) Sum {
	p, err := h.plans.of(reflect.TypeFor[T]())
	if err != nil {
		panic(err)
	}
	h.sum, h.left = sum, maxHashed
	h.value(p, unsafe.Pointer(v))
	return h.sum
}

func (h *Hasher) word(w uint64)  { h.sum = h.sum.Word(w) }
func (h *Hasher) text(s string)  { h.sum = h.sum.Text(s) }
func (h *Hasher) bytes(b []byte) { h.sum = h.sum.bytes(b) }

func (h *Hasher) value(p *plan, at unsafe.Pointer) {
	switch p.shape {
	case raw:
		h.bytes(unsafe.Slice((*byte)(at), p.size))
	case text:
		h.text(*(*string)(at))
	case moment:
		t := *(*time.Time)(at)
		h.word(uint64(t.Unix()))
		h.word(uint64(t.Nanosecond()))
	case structure:
		for i := range p.fields {
			h.value(p.fields[i].plan, unsafe.Add(at, p.fields[i].at))
		}
	case array:
		for i := range p.n {
			h.value(p.elem, unsafe.Add(at, uintptr(i)*p.elem.size))
		}
	case slice:
		s := (*header)(at)
		h.word(uint64(s.len))
		if p.elem.shape == raw {
			h.bytes(unsafe.Slice((*byte)(s.data), uintptr(s.len)*p.elem.size))
			return
		}
		for i := range s.len {
			h.value(p.elem, unsafe.Add(s.data, uintptr(i)*p.elem.size))
		}
	case pointer:
		h.follow(p, *(*unsafe.Pointer)(at))
	case mapping:
		h.mapped(p, at)
	case iface:
		h.iface(p, at)
	}
}

func (h *Hasher) follow(p *plan, to unsafe.Pointer) {
	if h.left--; to == nil || h.left < 0 {
		h.word(0)
		return
	}
	h.word(1)
	h.value(p.elem, to)
}

// mapped adds the sums of the entries up, so that their order does not matter.
func (h *Hasher) mapped(p *plan, at unsafe.Pointer) {
	m := reflect.NewAt(p.typ, at).Elem()
	outer, all := h.sum, uint64(0)
	for it := m.MapRange(); it.Next(); {
		k, v := reflect.New(p.typ.Key()), reflect.New(p.typ.Elem())
		k.Elem().SetIterKey(it)
		v.Elem().SetIterValue(it)
		h.sum = 0
		h.value(p.key, k.UnsafePointer())
		h.value(p.elem, v.UnsafePointer())
		all += uint64(h.sum)
	}
	h.sum = outer
	h.word(uint64(m.Len()))
	h.word(all)
}

func (h *Hasher) iface(p *plan, at unsafe.Pointer) {
	v := reflect.NewAt(p.typ, at).Elem()
	if v.IsNil() {
		h.word(0)
		return
	}
	v = v.Elem()
	of, err := h.plans.of(v.Type())
	if err != nil {
		panic(err)
	}
	h.text(v.Type().String())
	if of.shape == pointer {
		h.follow(of, v.UnsafePointer())
		return
	}
	box := reflect.New(v.Type())
	box.Elem().Set(v)
	h.value(of, box.UnsafePointer())
}
