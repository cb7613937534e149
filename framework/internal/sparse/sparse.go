// Package sparse writes JSON without zero and empty fields, which encoding/json reads back. A task's
// encoding thereby stays the same when a release adds fields to it. The result depends on nothing but
// the value.
package sparse

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var (
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
)

// A textError is a string that JSON cannot carry, with the path of its field.
type textError struct{ path, value string }

func (e *textError) Error() string {
	return fmt.Sprintf("%s %.40q: must be valid UTF-8; put other bytes into Task.Data", e.path[1:], e.value)
}

// An Encoder is safe for concurrent use. Tasks usually have equal Resources and Limits, which are
// the most costly fields, so it keeps the encoding of the last ones.
type Encoder struct {
	// Every importer of the launcher would compile an atomic.Pointer again.
	last       atomic.Value // *encodedResources
	lastLimits atomic.Value // *encodedLimits
	lastShared atomic.Value // *[]byte
}

type encodedLimits struct {
	limits []offer.Limit
	text   []byte
}

func (e *Encoder) appendLimits(b []byte, limits []offer.Limit) ([]byte, error) {
	if last, _ := e.lastLimits.Load().(*encodedLimits); last != nil && slices.Equal(last.limits, limits) {
		return append(b, last.text...), nil
	}
	text, err := json.Marshal(limits)
	if err == nil {
		e.lastLimits.Store(&encodedLimits{slices.Clone(limits), text})
	}
	return append(b, text...), err
}

type encodedResources struct {
	resources resource.Resources
	text      []byte
}

func (e *Encoder) appendResources(b []byte, r resource.Resources) ([]byte, error) {
	if last, _ := e.last.Load().(*encodedResources); last != nil && sameEncoding(last.resources, r) {
		return append(b, last.text...), nil
	}
	text, err := r.MarshalJSON()
	if err == nil {
		e.last.Store(&encodedResources{plain.Clone(r), text}) // r may be a user's
	}
	return append(b, text...), err
}

// sameEncoding compares by value, since each submission is a copy. Equal alone ignores the order of
// the entries, and where volumes are mounted.
func sameEncoding(a, b resource.Resources) bool {
	return slices.EqualFunc(a, b, func(x, y resource.Resource) bool {
		return x.Volume == nil && x.Type == resource.ScalarType && x.Scalar == y.Scalar && x.SameKind(y)
	})
}

// Append appends v as JSON. Fields have their Go names, unless they are below one with the tag
// sparse:"json", which encoding/json writes. Those with the tag sparse:"-" are left out. It fails for a
// string that is not UTF-8.
func (e *Encoder) Append(b []byte, v any) ([]byte, error) {
	return e.append(b, reflect.ValueOf(v), planOf(reflect.TypeOf(v)))
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Shared is Append for a value that is often like the last one. The caller must not change the result.
func (e *Encoder) Shared(v any) (_ []byte, err error) {
	b := buffers.Get().(*[]byte)
	defer buffers.Put(b)
	if *b, err = e.Append((*b)[:0], v); err != nil {
		return nil, err
	}
	if last, _ := e.lastShared.Load().(*[]byte); last != nil && bytes.Equal(*last, *b) {
		return *last, nil
	}
	text := bytes.Clone(*b)
	e.lastShared.Store(&text)
	return text, nil
}

// A plan is what the encoder needs to know about a type. Asking reflect each time would take most of
// the time of a submission.
type plan struct {
	custom    bool // it has a method that encodes it
	resources bool
	limits    bool
	raw       bool
	elem      *plan
	fields    []field
}

type field struct {
	*plan
	name     string
	embedded bool
	plain    bool // it has the tag sparse:"json"
	skipped  bool // or sparse:"-"
}

// makePlan enters the plan of t, and of the types below it, in known.
func makePlan(t reflect.Type, known map[reflect.Type]*plan) *plan {
	if p := known[t]; p != nil {
		return p
	}
	p := &plan{custom: t.Implements(jsonMarshaler) || t.Implements(textMarshaler),
		resources: t == reflect.TypeFor[resource.Resources](), limits: t == reflect.TypeFor[[]offer.Limit](),
		raw: t == reflect.TypeFor[json.RawMessage]()}
	known[t] = p
	switch k := t.Kind(); {
	case p.custom:
	case k == reflect.Pointer || k == reflect.Slice:
		p.elem = makePlan(t.Elem(), known)
	case k == reflect.Struct:
		for f := range t.Fields() {
			p.fields = append(p.fields, field{makePlan(f.Type, known), f.Name, f.Anonymous, f.Tag == `sparse:"json"`, f.Tag == `sparse:"-"`})
		}
	}
	return p
}

// plans caches a *plan for each reflect.Type.
var plans sync.Map

func planOf(t reflect.Type) *plan {
	p, known := plans.Load(t)
	if !known {
		p, _ = plans.LoadOrStore(t, makePlan(t, map[reflect.Type]*plan{}))
	}
	return p.(*plan)
}

func (e *Encoder) append(b []byte, v reflect.Value, p *plan) (_ []byte, err error) {
	switch {
	case p.resources && v.CanAddr():
		return e.appendResources(b, *v.Addr().Interface().(*resource.Resources))
	case p.limits && v.CanAddr():
		return e.appendLimits(b, *v.Addr().Interface().(*[]offer.Limit))
	case p.raw:
		return append(b, v.Bytes()...), nil
	case p.custom:
		return appendJSON(b, v)
	}
	switch v.Kind() {
	case reflect.Bool:
		return strconv.AppendBool(b, v.Bool()), nil
	case reflect.Int, reflect.Int64:
		return strconv.AppendInt(b, v.Int(), 10), nil
	case reflect.Uint8, reflect.Uint64:
		return strconv.AppendUint(b, v.Uint(), 10), nil
	case reflect.String:
		return appendString(b, v)
	case reflect.Pointer:
		if v.IsNil() {
			return append(b, "null"...), nil
		}
		return e.append(b, v.Elem(), p.elem)
	case reflect.Struct:
		b, err = e.appendFields(append(b, '{'), v, p)
		return append(b, '}'), err
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return append(base64.StdEncoding.AppendEncode(append(b, '"'), v.Bytes()), '"'), nil
		}
		b = append(b, '[')
		for i := 0; i < v.Len() && err == nil; i++ {
			if i > 0 {
				b = append(b, ',')
			}
			b, err = e.append(b, v.Index(i), p.elem)
		}
		return append(b, ']'), err
	}
	return appendJSON(b, v)
}

func (e *Encoder) appendFields(b []byte, v reflect.Value, p *plan) (_ []byte, err error) {
	for i := range p.fields {
		f, value := &p.fields[i], v.Field(i)
		if f.skipped || value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0 {
			continue
		}
		if f.embedded {
			if b, err = e.appendFields(b, value, f.plan); err != nil {
				return nil, err
			}
			continue
		}
		if b[len(b)-1] != '{' {
			b = append(b, ',')
		}
		b = append(append(append(b, '"'), f.name...), `":`...)
		if f.plain {
			b, err = appendJSON(b, value)
		} else {
			b, err = e.append(b, value, f.plan)
		}
		if text, is := err.(*textError); is {
			text.path = "." + f.name + text.path
		}
		if err != nil {
			return nil, err
		}
	}
	return b, nil
}

func appendString(b []byte, v reflect.Value) ([]byte, error) {
	s := v.String()
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			if !utf8.ValidString(s) {
				return nil, &textError{value: s}
			}
			return appendJSON(b, v)
		}
	}
	return append(append(append(b, '"'), s...), '"'), nil
}

func appendJSON(b []byte, v reflect.Value) ([]byte, error) {
	text, err := json.Marshal(v.Interface())
	return append(b, text...), err
}

// Encode encodes one of the launcher's own values, whose strings are known to be valid.
func Encode(v any) []byte {
	b, err := new(Encoder).Append(nil, v)
	if err != nil {
		panic(fmt.Sprintf("launcher: encode %T: %v", v, err))
	}
	return b
}
