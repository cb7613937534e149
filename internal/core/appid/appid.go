// Package appid has the rules for the IDs of Marathon's apps, pods and groups, which are paths such
// as /shop/web.
package appid

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
)

// MaxPath is the longest id of an app, a pod or a group, in bytes: the ids of its tasks are longer.
const MaxPath = 200

// Canonical makes an id that stands in the group base absolute: /a/b for "b" in "/a", also with "." and ".." on its way. The root is "/".
func Canonical(id, base string) (string, error) {
	bad := func(why string) (string, error) {
		return "", fmt.Errorf("%s %s (allowed: names of small letters, digits, - and . with / between them, at most %d bytes)", fielderr.Clip(id), why, MaxPath)
	}
	if len(id) > MaxPath {
		return bad(fmt.Sprintf("has %d bytes", len(id)))
	}
	var parts []string
	if !strings.HasPrefix(id, "/") && base != "" && base != "/" {
		parts = strings.Split(strings.TrimPrefix(base, "/"), "/")
	}
	trimmed := strings.TrimSuffix(strings.TrimPrefix(id, "/"), "/")
	if trimmed == "" {
		if strings.HasPrefix(id, "/") {
			return "/", nil
		}
		return bad("is empty")
	}
	for part := range strings.SplitSeq(trimmed, "/") {
		switch part {
		case ".":
		case "..":
			if len(parts) == 0 {
				return bad("leads out of the root")
			}
			parts = parts[:len(parts)-1]
		default:
			if why := CheckName(part); why != "" {
				return bad(why)
			}
			parts = append(parts, part)
		}
	}
	full := "/" + strings.Join(parts, "/")
	if len(full) > MaxPath {
		return bad(fmt.Sprintf("has %d bytes with its group", len(full)))
	}
	return full, nil
}

// reserved are names that the paths of the interface need.
var reserved = []string{"restart", "tasks", "versions"}

// CheckName says what is wrong with one name of an id; "" if nothing is.
func CheckName(part string) string {
	if part == "" {
		return "has an empty name"
	}
	for _, r := range reserved {
		if part == r {
			return "has the name " + r + ", which the REST API reserves"
		}
	}
	for i, c := range part {
		if !(c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || (c == '-' || c == '.') && i > 0 && i < len(part)-1) {
			return fmt.Sprintf("has %q where that is not allowed", string(c))
		}
	}
	return ""
}

// Parent is the group that an id stands in; "" for the root.
func Parent(id string) string {
	if id == "/" {
		return ""
	}
	if i := strings.LastIndexByte(id, '/'); i > 0 {
		return id[:i]
	}
	return "/"
}

// Under reports whether id is group, or stands somewhere in it.
func Under(id, group string) bool {
	return group == "/" || id == group || strings.HasPrefix(id, group) && id[len(group)] == '/'
}

// Safe is an id as it stands in the ids of tasks: a_b for /a/b.
func Safe(id string) string { return strings.ReplaceAll(strings.TrimPrefix(id, "/"), "/", "_") }

// Reversed is an id as it stands in the names of tasks: b.a for /a/b.
func Reversed(id string) string {
	parts := strings.Split(strings.TrimPrefix(id, "/"), "/")
	for i, j := 0, len(parts)-1; i < j; i, j = i+1, j-1 {
		parts[i], parts[j] = parts[j], parts[i]
	}
	return strings.Join(parts, ".")
}
