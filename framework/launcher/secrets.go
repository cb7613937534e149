package launcher

import (
	"reflect"
	"slices"
)

func (s spec) hasInlineSecrets() bool {
	for i := range s.size() {
		if s.member(i).Task.HasInlineSecrets() {
			return true
		}
	}
	return false
}

// redacted returns the spec as the store may hold it. The values of inline secrets stay in memory, so
// an attempt that starts after the spec was loaded from the store fails, and says why.
func (s spec) redacted() *spec {
	switch {
	case !s.hasInlineSecrets():
		return &s
	case s.Task != nil:
		s.Task = new(*s.Task)
	default:
		s.Group = new(*s.Group)
		s.Group.Tasks = slices.Clone(s.Group.Tasks)
	}
	for i := range s.size() {
		s.member(i).Task = *s.member(i).Task.Redacted()
	}
	return &s
}

// whole returns the encoding with which an item goes to the leader, which includes its inline secrets.
func (it *item) whole() []byte {
	if !it.hasInlineSecrets() {
		return it.raw
	}
	raw, _ := new(encoder).append(nil, reflect.ValueOf(&it.spec)) // prepare has encoded the same fields
	return raw
}
