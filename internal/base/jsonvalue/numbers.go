package jsonvalue

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
)

// exactDigits is how many digits a float64 always keeps.
const exactDigits = 15

// Unmarshal is json.Unmarshal, except for an integer that a float64 would change. In a value of type
// any, such an integer becomes a json.Number.
func Unmarshal(text []byte, into any) error {
	if err := json.Unmarshal(text, into); err != nil {
		return err
	}
	restoreAll(text, into)
	return nil
}

// restoreAll follows the decoding of text.
func restoreAll(text []byte, into any) {
	v := reflect.ValueOf(into)
	if !shapeOf(v.Type()).hasAny || !hasLongNumber(text) {
		return
	}
	exact := reflect.New(v.Type().Elem())
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(exact.Interface()) == nil { // it needs what into held before, such as a value in an interface
		restoreIntegers(v, exact)
	}
}

func hasLongNumber(text []byte) bool {
	digits := 0
	for _, c := range text {
		digits++
		if c < '0' || c > '9' {
			digits = 0
		}
		if digits > exactDigits {
			return true
		}
	}
	return false
}

// restoreIntegers copies the integers that were rounded in v from exact, which was decoded from the
// same text with UseNumber.
func restoreIntegers(v, exact reflect.Value) {
	if !v.IsValid() || !exact.IsValid() || v.Type() != exact.Type() {
		return
	}
	s := shapeOf(v.Type())
	if !s.hasAny || s.unmarshals {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		if v.CanSet() && isRounded(exact.Elem()) {
			v.Set(exact.Elem())
			return
		}
		restoreIntegers(v.Elem(), exact.Elem())
	case reflect.Pointer:
		restoreIntegers(v.Elem(), exact.Elem())
	case reflect.Slice, reflect.Array:
		for i := range min(v.Len(), exact.Len()) {
			restoreIntegers(v.Index(i), exact.Index(i))
		}
	case reflect.Map:
		for key, value := range exact.Seq2() {
			if old := v.MapIndex(key); old.IsValid() {
				entry := reflect.New(old.Type()).Elem()
				entry.Set(old)
				restoreIntegers(entry, value)
				v.SetMapIndex(key, entry)
			}
		}
	case reflect.Struct:
		for _, path := range s.visible {
			field, _ := v.FieldByIndexErr(path) // invalid below a nil pointer
			exactField, _ := exact.FieldByIndexErr(path)
			restoreIntegers(field, exactField)
		}
	}
}

// isRounded reports whether v is an integer that would not survive as a float64. A number that was
// written from a float64 does.
func isRounded(v reflect.Value) bool {
	if !v.IsValid() || v.Type() != reflect.TypeFor[json.Number]() || strings.ContainsAny(v.String(), ".eE") {
		return false
	}
	f, err := strconv.ParseFloat(v.String(), 64)
	return err == nil && strconv.FormatFloat(f, 'f', -1, 64) != v.String()
}
