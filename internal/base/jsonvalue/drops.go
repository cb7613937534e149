package jsonvalue

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// A Drop is a key that reading has lost, and whose value was not zero.
type Drop struct {
	Key string
	// Lacking has the fields for which the key's object has no key, except those with omitempty or omitzero.
	Lacking []string
}

// CheckReplaced fails if a dropped key may have taken the place of a field that its object lacks.
func CheckReplaced(drops []Drop, mayReplace func(key, field string) bool) error {
	for _, d := range drops {
		for _, field := range d.Lacking {
			if mayReplace(d.Key, field) {
				return fmt.Errorf("it has the unknown field %.80q, and lacks %.80q (allowed: that spelling, or omitempty on that field)", d.Key, field)
			}
		}
	}
	return nil
}

// A dropFinder compares decoded JSON with what a value that was read from it writes again. A key that is
// written again is not lost, even if only MarshalJSON computes it.
type dropFinder struct {
	typ   reflect.Type
	drops []Drop
}

// A place is where a value stands in the whole: under a key of its parent, or in its array. The whole
// has the nil place.
type place struct {
	parent  *place
	key     string
	inArray bool
}

func (f *dropFinder) compare(given, kept any, at *place) {
	switch given := given.(type) {
	case []any:
		kept, _ := kept.([]any)
		inside := &place{parent: at, inArray: true}
		for i := range min(len(given), len(kept)) {
			f.compare(given[i], kept[i], inside)
		}
	case map[string]any:
		kept, _ := kept.(map[string]any)
		f.compareObjects(given, kept, at)
	}
}

func (f *dropFinder) compareObjects(given, kept map[string]any, at *place) {
	var lacking, dropped []string
	for _, field := range slices.Sorted(maps.Keys(kept)) {
		if _, found := given[field]; !found {
			lacking = append(lacking, field)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(given)) {
		value, isKept := kept[key]
		if i := slices.IndexFunc(lacking, func(field string) bool { return strings.EqualFold(field, key) }); !isKept && i >= 0 {
			value, isKept = kept[lacking[i]], true
			lacking = slices.Delete(lacking, i, i+1)
		}
		switch inside := (&place{parent: at, key: key}); {
		case isZero(given[key]):
		case !isKept && f.isUnknown(inside):
			dropped = append(dropped, key)
		default:
			f.compare(given[key], value, inside)
		}
	}

	optional := shapeOf(f.typ).optionalKeys // omitempty does not keep a struct from being written
	lacking = slices.DeleteFunc(lacking, func(field string) bool { return slices.Contains(optional, field) })
	for _, key := range dropped {
		f.drops = append(f.drops, Drop{Key: key, Lacking: lacking})
	}
}

// isUnknown asks encoding/json whether the type lacks a key, since a type need not write all that it reads.
func (f *dropFinder) isUnknown(at *place) bool {
	var only any
	for ; at != nil; at = at.parent {
		if at.inArray {
			only = []any{only}
		} else {
			only = map[string]any{at.key: only}
		}
	}
	text, _ := json.Marshal(only) // it has only arrays, objects and null
	hasUnknown, _ := decodeKnown(text, reflect.New(f.typ).Interface())
	return hasUnknown
}

// isZero reports whether decoded JSON is how a field that was never set is written.
func isZero(v any) bool {
	switch v := v.(type) {
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return v == nil || v == false || v == 0.0 || v == "" || v == "0001-01-01T00:00:00Z"
}
