package controllercore

import (
	"maps"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/kindapi"
)

// A Selection is the objects that a List asks for.
type Selection struct {
	Labels        map[string]string `json:",omitempty"`
	Prefix, Owner string            `json:",omitempty"`
	// After is the name behind which the list begins. A Limit of zero means none.
	After string `json:",omitempty"`
	Limit int    `json:",omitempty"`
}

// list returns a page of the selected objects, by name. It has one at least, if any is left.
func (c *Core) list(s *Selection) (reply Reply) {
	keys := slices.Sorted(maps.Keys(s.Labels))
	selects := func(o *object) bool {
		lacks := func(key string) bool {
			value, has := o.meta.Labels[key]
			return !has || value != s.Labels[key]
		}
		ofOwner := s.Owner == "" || s.Owner == o.Owner.Name
		return o.Generation > 0 && o.name != s.After && ofOwner && !slices.ContainsFunc(keys, lacks)
	}

	size := 0
	c.objects.Ascend(max(s.After, s.Prefix), func(name string, o *object) bool {
		if !strings.HasPrefix(name, s.Prefix) {
			return false
		}
		if !selects(o) {
			return true
		}

		described := c.describe(o, &o.Record)
		size += encodedSize(&described)
		n := len(reply.Objects)
		if n > 0 && (n == s.Limit || size > pageBytes) {
			reply.More = true
			return false
		}
		reply.Objects = append(reply.Objects, described)
		return true
	})
	return reply
}

// encodedSize bounds the JSON of an object, which may write a byte of text as six.
func encodedSize(o *kindapi.Object) int {
	labels := len(o.Labels) * (88 + 6*maxLabelBytes)
	return 1024 + len(o.Spec) + len(o.Status) + 6*len(o.Error) + 84*len(o.Volumes) + labels
}
