// Package textcheck has the rules for untrusted texts, paths and patterns that several fields share.
// A check returns what is wrong, or "" if the value is fine.
package textcheck

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// Invalid formats a complaint about a field, and shortens a long value.
func Invalid(field, value, want string) string {
	const shown = 64
	if len(value) > shown {
		value = value[:shown] + "..."
	}
	return fmt.Sprintf("%s %q: %s", field, value, want)
}

// Readable checks human-readable text of at most limit bytes. The result names field.
func Readable(field, value string, limit int) string {
	switch {
	case len(value) > limit:
		return Invalid(field, value, fmt.Sprintf("has %d bytes (allowed: at most %d)", len(value), limit))
	case !utf8.ValidString(value):
		return Invalid(field, value, "must be valid UTF-8")
	case HasControl(value):
		return Invalid(field, value, "must not hold control characters")
	}
	return ""
}

// HasControl reports whether s contains an ASCII control character.
func HasControl(s string) bool {
	for i := 0; i < len(s); i++ {
		if s[i] < 0x20 || s[i] == 0x7f {
			return true
		}
	}
	return false
}

// SandboxName says what is wrong with a file's name in a sandbox.
func SandboxName(name string, limit int) string {
	switch {
	case len(name) > limit:
		return fmt.Sprintf("has %d bytes (allowed: at most %d)", len(name), limit)
	case HasControl(name) || strings.Contains(name, `\`):
		return "contains a control character or a backslash"
	case name == "stdout" || name == "stderr":
		return "is the task's own output"
	}
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part == "." || part == ".." || len(part) > 255 {
			return "is not a path inside the sandbox (allowed: names of at most 255 bytes with single slashes between them, none of them '.' or '..')"
		}
	}
	return ""
}

// Path says what is wrong with an absolute or relative path.
func Path(path string, limit int) string {
	switch {
	case path == "":
		return "is empty (allowed: a path)"
	case len(path) > limit:
		return fmt.Sprintf("has %d bytes (allowed: at most %d)", len(path), limit)
	case HasControl(path):
		return "contains a control character"
	}
	for part := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
		if part == "" && path != "/" || part == "." || part == ".." || len(part) > 255 {
			return "is not plain (allowed: names of at most 255 bytes with single slashes between them, none of them '.' or '..')"
		}
	}
	return ""
}

// PatternSize is about how many instructions a pattern compiles to.
func PatternSize(t *syntax.Regexp) int {
	size := 1
	for _, sub := range t.Sub {
		size += PatternSize(sub)
	}
	switch t.Op {
	case syntax.OpLiteral:
		size += len(t.Rune)
	case syntax.OpRepeat:
		size *= max(t.Min, t.Max, 1)
	}
	return min(size, 1<<20)
}
