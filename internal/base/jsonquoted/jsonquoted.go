// Package jsonquoted reads JSON whose numbers and booleans are in quotes, as templates often write them.
package jsonquoted

import (
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// Unquote rewrites JSON so that "4" is 4, and "true" is true, where a T has a number or a boolean.
// Anything else is left for the decoder to judge.
func Unquote[T any](text []byte) []byte { return unquote(text, reflect.TypeFor[T]()) }

func unquote(text []byte, t reflect.Type) []byte {
	switch t.Kind() {
	case reflect.Pointer:
		return unquote(text, t.Elem())
	case reflect.Slice:
		var items []json.RawMessage
		if json.Unmarshal(text, &items) != nil {
			return text
		}
		for i, item := range items {
			items[i] = unquote(item, t.Elem())
		}
		text, _ = json.Marshal(items) // each item is valid
	case reflect.Struct, reflect.Map:
		var fields map[string]json.RawMessage
		if json.Unmarshal(text, &fields) != nil {
			return text
		}
		for key, value := range fields {
			if field := fieldType(t, key); field != nil {
				fields[key] = unquote(value, field)
			}
		}
		text, _ = json.Marshal(fields) // each value is valid
	case reflect.Bool, reflect.Int, reflect.Int64, reflect.Float64:
		if t != reflect.TypeFor[time.Duration]() {
			return unquoteScalar(text)
		}
	}
	return text
}

// fieldType returns nil for an unknown field.
func fieldType(t reflect.Type, key string) reflect.Type {
	if t.Kind() == reflect.Map {
		return t.Elem()
	}
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); strings.EqualFold(name, key) {
			return f.Type
		}
	}
	return nil
}

// unquoteScalar also writes 4.0 as 4, which a field for whole numbers needs.
func unquoteScalar(text []byte) []byte {
	bare := strings.ToLower(strings.Trim(string(text), `" `))
	var value any
	if json.Unmarshal([]byte(bare), &value) != nil {
		// YAML also has .5 and 1_000. Its 010 is 8, which is rarely what was meant.
		n, err := strconv.ParseFloat(strings.ReplaceAll(bare, "_", ""), 64)
		isOctal := strings.HasPrefix(strings.TrimLeft(bare, "+-"), "0") && !strings.Contains(bare, ".")
		if err != nil || isOctal || math.IsInf(n, 0) || math.IsNaN(n) {
			return text
		}
		value = n
	}
	switch value.(type) {
	case bool, float64:
		text, _ = json.Marshal(value) // it is finite
	}
	return text
}
