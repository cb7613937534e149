package queue

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
)

// maxAlike bounds the other inputs that are accepted for a child. Each costs its parent an attempt, so
// one whose input has other fields every time must fail.
const maxAlike = 8

// acceptInput reports whether a parent that starts a child again means the same call. After a deploy
// the input may have gained or lost fields. The stored input stands.
func (j *record) acceptInput(t *core.Task) bool {
	o, digest := j.options, digestOf(t)
	switch {
	case digest == o.digest || slices.Contains(o.alike, digest):
		return true
	case NameOf(t) != j.name() || len(o.alike) >= maxAlike:
		return false
	}
	s, err := j.template.shared()
	dropped := j.run != nil && j.run.hash != nil // by an earlier release
	if err != nil || !dropped && !agree(decodeJSON(inputOf(&s.Task.Task, j.data)), decodeJSON(inputOf(&t.Task, t.Task.Data))) {
		return false
	}
	o.alike = append(o.alike, digest)
	return true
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
