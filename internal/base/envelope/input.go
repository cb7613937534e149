package envelope

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// InputsAgree reports whether two inputs of a child are equal but for fields that only one has, as
// before and after a deploy.
func InputsAgree(a, b []byte) bool { return agree(decodeJSON(a), decodeJSON(b)) }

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
