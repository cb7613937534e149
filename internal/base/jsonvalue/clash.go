package jsonvalue

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Embedding can make encoding/json drop an exported field. A suspect is a field that shares its key with
// another, or stands beside an embedded type whose methods of encoding its struct inherits. The struct may
// have methods of its own that keep the field, so a round trip decides. Only values with suspects pay for it.

// CheckFields fails if JSON would lose an exported field of v that is set. V must have been encoded, which
// proves that it has no cycle.
func CheckFields(v any) error { return checkFields(reflect.ValueOf(v)) }

func checkFields(v reflect.Value) (err error) {
	if !v.IsValid() {
		return nil
	}
	s := shapeOf(v.Type())
	if !s.mayClash {
		return nil
	}
	if err := checkSuspects(v, s.suspects); err != nil {
		return err
	}

	encodesItself := s.marshals || s.pointerMarshals && v.CanAddr()
	if encodesItself && v.Kind() != reflect.Pointer && v.Kind() != reflect.Interface {
		return nil
	}
	eachPart(v, s, func(part reflect.Value) bool {
		err = checkFields(part)
		return err == nil
	})
	return err
}

// CheckFieldsOfType is CheckFields for all values of a type, apart from what their interfaces hold.
func CheckFieldsOfType(t reflect.Type) error { return checkFieldsOfType(t, map[reflect.Type]bool{}) }

func checkFieldsOfType(t reflect.Type, seen map[reflect.Type]bool) error {
	s := shapeOf(t)
	if seen[t] || !s.mayClash {
		return nil
	}
	seen[t] = true
	if len(s.suspects) > 0 {
		sample := reflect.New(t).Elem()
		fill(sample, map[reflect.Type]bool{})
		if err := checkSuspects(sample, s.suspects); err != nil {
			return err
		}
	}

	if s.pointerMarshals {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return checkFieldsOfType(t.Elem(), seen)
	}
	for _, path := range s.visible {
		if err := checkFieldsOfType(t.FieldByIndex(path).Type, seen); err != nil {
			return err
		}
	}
	return nil
}

// fill sets all that it can of a zero value. Outer has the types that v is a part of.
func fill(v reflect.Value, outer map[reflect.Type]bool) {
	t := v.Type()
	if outer[t] || !v.CanSet() && t.Kind() != reflect.Struct {
		return
	}
	outer[t] = true
	defer delete(outer, t)

	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]() && v.CanSet():
		v.Set(reflect.ValueOf(time.Unix(1e9, 0).UTC()))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), outer)
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		fill(v.Elem(), outer)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(reflect.Zero(t.Key()), reflect.Zero(t.Elem()))
	case kind == reflect.Array && t.Len() > 0:
		fill(v.Index(0), outer)
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString("1")
	case v.CanInt(), v.CanUint(), v.CanFloat(), kind == reflect.Interface && t.NumMethod() == 0:
		v.Set(reflect.ValueOf(1).Convert(t))
	}
}

// checkSuspects fails if one of these fields of a struct is set, and does not survive a round trip.
func checkSuspects(v reflect.Value, suspects []keyedField) error {
	if !v.CanInterface() || !slices.ContainsFunc(suspects, func(f keyedField) bool { return f.isSetIn(v) }) {
		return nil
	}
	back, survived := roundTrip(v)
	if !survived { // whoever encodes or decodes it gets the error
		return nil
	}
	for _, f := range suspects {
		if f.isSetIn(v) && !f.isSetIn(back) {
			return fmt.Errorf(`JSON would lose the field %s of %v, because another has its key or an embedded type encodes `+
				`the whole struct (allowed: named fields in place of embedded ones, a key of its own, or the tag json:"-")`, f.selector, v.Type())
		}
	}
	return nil
}

func roundTrip(v reflect.Value) (back reflect.Value, survived bool) {
	defer func() { _ = recover() }() // an inherited method may meet a nil pointer
	source, target := v, reflect.New(v.Type())
	if v.CanAddr() {
		source = v.Addr()
	}
	text, err := json.Marshal(source.Interface())
	return target.Elem(), err == nil && json.Unmarshal(text, target.Interface()) == nil
}

// A keyedField is a field of a struct, or of one that it embeds.
type keyedField struct {
	path     []int
	selector string // such as "Order.ID"
	key      string
}

func (f *keyedField) isSetIn(v reflect.Value) bool {
	field, err := v.FieldByIndexErr(f.path) // an embedded pointer may be nil
	return err == nil && hasData(field)
}

// overrides reports whether f is declared by a struct that embeds other, and so hides it on purpose.
func (f *keyedField) overrides(other *keyedField) bool {
	owner := f.path[:len(f.path)-1]
	return len(f.path) < len(other.path) && slices.Equal(owner, other.path[:len(owner)])
}

// suspectsOf returns the suspects of a struct.
func suspectsOf(t reflect.Type) (suspects []keyedField) {
	var all flatStruct
	all.add(t, keyedField{}, []reflect.Type{t})

	for i, f := range all.fields {
		var shared, overridden bool
		for n, other := range all.fields {
			if n != i && other.key == f.key {
				shared = true
				overridden = overridden || other.overrides(&f)
			}
		}
		besideMethods := all.inherits && !all.isOneField()
		if !overridden && (shared || besideMethods) {
			suspects = append(suspects, f)
		}
	}
	return suspects
}

// A flatStruct has the fields of a struct with those that it embeds. An embedded type that has its own
// form in JSON counts as one field.
type flatStruct struct {
	fields []keyedField
	// inherits says that there is such a type. Omitted says that it has the tag json:"-".
	inherits, omitted bool
}

// isOneField reports whether the struct only wraps the type whose methods it inherits.
func (s *flatStruct) isOneField() bool { return len(s.fields) == 1 && !s.omitted }

func (s *flatStruct) add(t reflect.Type, parent keyedField, embedding []reflect.Type) {
	for f := range t.Fields() {
		inner, tag := f.Type, f.Tag.Get("json")
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		name, _, _ := strings.Cut(tag, ",")
		own := keyedField{path: slices.Concat(parent.path, f.Index), selector: parent.selector + f.Name, key: cmp.Or(name, f.Name)}

		lendsMethods := f.Anonymous && hasOwnForm(inner)
		isStruct := f.Anonymous && inner.Kind() == reflect.Struct
		s.inherits = s.inherits || lendsMethods
		s.omitted = s.omitted || lendsMethods && tag == "-"

		switch {
		case tag == "-":
		case isStruct && name == "" && (!lendsMethods || embedsOwnForm(inner)):
			if !slices.Contains(embedding, inner) {
				own.selector += "."
				s.add(inner, own, append(slices.Clip(embedding), inner))
			}
		case isStruct || f.IsExported():
			s.fields = append(s.fields, own)
		}
	}
}

// embedsOwnForm reports whether a struct may itself have inherited its form, and lose fields to that.
func embedsOwnForm(t reflect.Type) bool {
	for f := range t.Fields() {
		if f.Anonymous && hasOwnForm(f.Type) {
			return true
		}
	}
	return false
}

func hasOwnForm(t reflect.Type) bool {
	if t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return slices.ContainsFunc(codingMethods, t.Implements)
}

var codingMethods = []reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler](),
	reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
}
