package jsonvalue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/fieldname"
)

// CheckSpelling fails if an object in text has an unknown key within two edits of a field that the object
// lacks, unless that field has omitempty or omitzero. Text must be valid JSON.
func CheckSpelling(text []byte, into any) error {
	t := reflect.TypeOf(into)
	if !shapeOf(t).hasStruct {
		return nil
	}
	s := scanner{rest: text}
	return s.checkValue(t).asError()
}

// A member is a field of a struct as JSON knows it.
type member struct {
	name     string
	typ      reflect.Type
	optional bool
}

// membersOf leaves out the fields that an outer one hides.
func membersOf(t reflect.Type, visible [][]int) (members []member) {
	byDepth := func(a, b []int) int { return len(a) - len(b) }
	for _, path := range slices.SortedStableFunc(slices.Values(visible), byDepth) {
		f := t.FieldByIndex(path)
		tag := strings.Split(f.Tag.Get("json"), ",")
		m := member{name: cmp.Or(tag[0], f.Name), typ: f.Type}
		m.optional = slices.Contains(tag[1:], "omitempty") || slices.Contains(tag[1:], "omitzero")
		if !slices.ContainsFunc(members, func(outer member) bool { return outer.name == m.name }) {
			members = append(members, m)
		}
	}
	return members
}

// indexOfMember matches a key as encoding/json does, or returns -1.
func indexOfMember(members []member, key []byte) int {
	if i := slices.IndexFunc(members, func(m member) bool { return m.name == string(key) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(members, func(m member) bool { return strings.EqualFold(m.name, string(key)) })
}

// A scanner follows valid JSON along a type. Every input passes through it, so it builds no tree and
// avoids json.Decoder, whose tokens cost several times as much as decoding.
type scanner struct{ rest []byte }

// checkValue consumes one value. With a nil type it only skips it.
func (s *scanner) checkValue(t reflect.Type) *fault {
	first := s.next()[0]
	if first != '{' && first != '[' {
		return nil
	}

	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var element reflect.Type
	if t != nil {
		switch known := shapeOf(t); {
		case known.unmarshals || !known.hasStruct:
		case t.Kind() != reflect.Struct:
			element = t.Elem()
		case first == '{':
			return s.checkStruct(known.members)
		}
	}

	for i := 0; !s.closes(); i++ {
		var key []byte
		if first == '{' {
			key = s.nextKey()
		}
		if f := s.checkValue(element); f != nil && first == '{' {
			return f.under("[%s]", string(key))
		} else if f != nil {
			return f.under("[%d]", i)
		}
	}
	return nil
}

// checkStruct consumes the rest of an object.
func (s *scanner) checkStruct(members []member) *fault {
	given := make([]bool, len(members))
	suspects := map[int]string{} // by the member that the unknown key resembles
	for !s.closes() {
		key := s.nextKey()
		i := indexOfMember(members, key)
		if i < 0 {
			noteSuspect(suspects, members, string(key))
			s.checkValue(nil)
			continue
		}
		given[i] = true
		if f := s.checkValue(members[i].typ); f != nil {
			return f.under(".%s", members[i].name)
		}
	}

	for i, m := range members {
		if key, suspected := suspects[i]; suspected && !given[i] {
			return &fault{text: fmt.Sprintf("has the unknown field %q, and lacks %q (allowed: that spelling, or omitempty on that field)", key, m.name)}
		}
	}
	return nil
}

func noteSuspect(suspects map[int]string, members []member, key string) {
	for i, m := range members {
		if !m.optional && fieldname.IsWithinTwoSlips(key, m.name) {
			suspects[i] = key
		}
	}
}

// skipSeparators also skips commas and colons, whose places follow from the other tokens.
func (s *scanner) skipSeparators() {
	for s.rest[0] <= ' ' || s.rest[0] == ',' || s.rest[0] == ':' {
		s.rest = s.rest[1:]
	}
}

// closes consumes the end of an object or an array, if that is next.
func (s *scanner) closes() bool {
	s.skipSeparators()
	if s.rest[0] != '}' && s.rest[0] != ']' {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// next consumes an opening bracket, a string or another literal.
func (s *scanner) next() []byte {
	s.skipSeparators()
	n := 1
	switch s.rest[0] {
	case '{', '[':
	case '"':
		n = stringLength(s.rest)
	default:
		for n < len(s.rest) && s.rest[n] != ',' && s.rest[n] != '}' && s.rest[n] != ']' {
			n++
		}
	}
	token := s.rest[:n]
	s.rest = s.rest[n:]
	return token
}

// stringLength measures the string with which text begins, including its quotes.
func stringLength(text []byte) int {
	for end := 1; ; end++ {
		end += bytes.IndexByte(text[end:], '"')
		backslashes := 0
		for text[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return end + 1
		}
	}
}

func (s *scanner) nextKey() []byte {
	quoted := s.next()
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var key string
	_ = json.Unmarshal(quoted, &key) // it is valid
	return []byte(key)
}
