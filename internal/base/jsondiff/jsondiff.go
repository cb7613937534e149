// Package jsondiff compares two definitions of an app, a pod or a job field by field.
package jsondiff

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A Difference is one field whose value differs. A side that lacks the field is empty.
type Difference struct {
	Field  string          `json:"field"`
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`
}

// String returns the difference as in `cmd: "a" -> "b"`.
func (d Difference) String() string {
	return d.Field + ": " + cmp.Or(string(d.Before), "(none)") + " -> " + cmp.Or(string(d.After), "(none)")
}

// Definitions returns the differences in the order of their paths, without the version fields.
func Definitions(before, after json.RawMessage) (out []Difference) {
	was, is := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	flatten(was, "", before)
	flatten(is, "", after)
	fields := maps.Clone(was)
	maps.Copy(fields, is)
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		if string(was[field]) != string(is[field]) && field != "/version" && !strings.HasPrefix(field, "/versionInfo/") {
			out = append(out, Difference{field[1:], was[field], is[field]})
		}
	}
	return out
}

// flatten stores every plain value under its path.
func flatten(to map[string]json.RawMessage, path string, raw json.RawMessage) {
	var object map[string]json.RawMessage
	var list []json.RawMessage
	switch {
	case json.Unmarshal(raw, &object) == nil:
		for _, key := range slices.Sorted(maps.Keys(object)) { // a key with a slash can repeat a path
			flatten(to, path+"/"+key, object[key])
		}
	case json.Unmarshal(raw, &list) == nil:
		for i, v := range list {
			flatten(to, path+"/"+strconv.Itoa(i), v)
		}
	case path != "":
		to[path] = raw
	}
}
