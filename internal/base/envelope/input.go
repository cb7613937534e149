package envelope

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// InputsAgree reports whether two inputs of a child are equal but for fields that only one has, as
// before and after a deploy.
func InputsAgree(a, b []byte) bool { return agree(decodeJSON(a), decodeJSON(b)) }

// StepChange says how a step differs from the stored one. It names fields but no values, because more
// people may read problems than inputs.
func StepChange(key, storedFunction, function string, storedInput, input []byte) string {
	if storedFunction != function {
		return fmt.Sprintf("step %q was stored as a call of %.80q, and now calls %.80q", key, storedFunction, function)
	}
	text := fmt.Sprintf("step %q was stored with another input", key)
	if path := firstDifference(decodeJSON(storedInput), decodeJSON(input), maxPathDepth); path != "" {
		text += fmt.Sprintf(", which differs at %.100q", path)
	}
	return text
}

const maxPathDepth = 8

// firstDifference returns a path such as ".Items[2].Price", or "" if the values differ as a whole.
func firstDifference(a, b any, depth int) string {
	if depth == 0 {
		return ""
	}
	switch a := a.(type) {
	case map[string]any:
		b, _ := b.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(a)) {
			if y, both := b[name]; both && !agree(a[name], y) {
				return "." + name + firstDifference(a[name], y, depth-1)
			}
		}
	case []any:
		b, _ := b.([]any)
		for i := range min(len(a), len(b)) {
			if !agree(a[i], b[i]) {
				return fmt.Sprintf("[%d]%s", i, firstDifference(a[i], b[i], depth-1))
			}
		}
	}
	return ""
}

// notJSON is what decodeJSON makes of other bytes.
type notJSON string

func decodeJSON(data []byte) (value any) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if !json.Valid(data) || d.Decode(&value) != nil {
		return notJSON(data)
	}
	return value
}

// agree reports whether two decoded values are equal but for fields that only one has, at any depth.
// Objects whose fields all differ are more likely two maps than two versions of a struct.
func agree(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, same := b.(map[string]any)
		related := len(a) == 0 || len(b) == 0
		for _, name := range slices.Sorted(maps.Keys(a)) {
			y, both := b[name]
			if both && !agree(a[name], y) {
				return false
			}
			related = related || both
		}
		return same && related
	case []any:
		b, same := b.([]any)
		return same && slices.EqualFunc(a, b, agree)
	}
	return a == b
}
