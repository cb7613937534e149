// Package jsonlimit refuses JSON that would take far more memory decoded than it does as text. An
// entry of a list can have two bytes in a request and a thousand as a Go value, so a limit on the
// size of a body is not enough. It is for new input: stored data must open whatever its size.
package jsonlimit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/phrase"
)

// The defaults of Limits, and the limit on nesting.
const (
	MaxEntries = 1 << 16
	MaxTotal   = 1 << 18
	MaxDepth   = 200
)

// A DocumentError is about a limit on the whole document, and not on one of its fields.
type DocumentError struct{ error }

// Limits describes what a document may hold. The zero value has the defaults. Names of fields match
// at any depth and, as in encoding/json, in any letter case.
type Limits struct {
	Entries int      // of one list or object
	Total   int      // entries of all lists together
	Lists   []List   // have a limit of their own in place of Entries
	Text    int      // bytes of a string, with an escape as one; zero leaves it to the document's size
	Opaque  []string // fields that hold the user's data; each is only held to MaxTotal values
}

// A List limits the entries of all lists with one name together.
type List struct {
	Name    string
	Entries int
}

// A level is a list or an object that is open.
type level struct {
	object  bool
	entries int
	key     []byte // of an object's present entry, in its quotes; nil until it is read
	named   int    // the index in Limits.Lists, or -1
}

// Check returns an error that names the first value over a limit. It leaves syntax errors to the
// decoder.
func (l Limits) Check(doc []byte) error {
	open, named, total := []level{{}}, make([]int, len(l.Lists)), 0
	for at := 0; at < len(doc); at++ {
		top := &open[len(open)-1]
		switch c := doc[at]; c {
		case '"':
			end, size := endOfString(doc, at)
			if top.object && top.key == nil {
				top.key = doc[at:min(end+1, len(doc))]
			}
			if l.Text > 0 && size > l.Text {
				return exceeded(open, "has %d bytes (allowed: at most %d)", size, l.Text)
			}
			at = end
			continue
		case ':':
			if slices.ContainsFunc(l.Opaque, top.isField) {
				end, values := endOfValue(doc, at+1)
				if values > MaxTotal {
					return exceeded(open, "has too many values (allowed: at most %d)", MaxTotal)
				}
				at = end - 1
			}
			continue
		case '}', ']':
			open = open[:max(len(open)-1, 1)]
			continue
		case '{', '[':
			if len(open) > MaxDepth {
				return exceeded(open, "is nested too deeply (allowed: at most %d levels)", MaxDepth)
			}
			i := slices.IndexFunc(l.Lists, func(x List) bool { return c == '[' && top.isField(x.Name) })
			open = append(open, level{object: c == '{', named: i})
			top = &open[len(open)-1]
			if bytes.HasPrefix(bytes.TrimLeft(doc[at+1:], " \t\r\n"), []byte("]")) {
				continue
			}
		default:
			if c != ',' || len(open) == 1 {
				continue
			}
		}

		// An entry begins.
		top.entries, top.key = top.entries+1, nil
		count, limit := top.entries, cmp.Or(l.Entries, MaxEntries)
		if top.named >= 0 {
			named[top.named]++
			count, limit = named[top.named], l.Lists[top.named].Entries
		}
		if count > limit {
			return exceeded(open[:len(open)-1], "has too many entries (allowed: at most %d)", limit)
		}
		if !top.object {
			total++
		}
		if limit := cmp.Or(l.Total, MaxTotal); total > limit {
			return DocumentError{exceeded(open[:len(open)-1], "has too many entries (allowed: at most %d in all lists together)", limit)}
		}
	}
	return nil
}

func (v *level) isField(name string) bool {
	if len(v.key) > len(`\u0000`)*len(name)+len(`""`) {
		return false
	}
	if bytes.IndexByte(v.key, '\\') < 0 {
		return bytes.EqualFold(bytes.Trim(v.key, `"`), []byte(name))
	}
	var key string
	return json.Unmarshal(v.key, &key) == nil && strings.EqualFold(key, name)
}

// endOfString returns the position of the closing quote, and the string's size.
func endOfString(doc []byte, at int) (end, size int) {
	for at++; at < len(doc) && doc[at] != '"'; at++ {
		size++
		if doc[at] != '\\' {
			continue
		}
		at++
		if at < len(doc) && doc[at] == 'u' {
			size -= len("0000")
		}
	}
	return at, size
}

// endOfValue returns the position behind a value, and about how many values are inside it.
func endOfValue(doc []byte, at int) (end, values int) {
	for depth := 0; at < len(doc); at++ {
		switch c := doc[at]; {
		case c == '"':
			at, _ = endOfString(doc, at)
		case c == '{' || c == '[':
			depth, values = depth+1, values+1
		case c != ',' && c != '}' && c != ']':
		case depth == 0:
			return at, values
		case c == ',':
			values++
		default:
			depth--
		}
	}
	return at, values
}

// exceeded returns an error about the value at which the open levels stand.
func exceeded(open []level, format string, args ...any) error {
	var path []byte
	for _, v := range open[1:] {
		if v.object {
			path = fmt.Appendf(path, ".%.40s", bytes.Trim(v.key, `"`))
		} else {
			path = fmt.Appendf(path, "[%d]", v.entries-1)
		}
	}
	if len(path) == 0 {
		return DocumentError{fmt.Errorf(phrase.TopLevel.String()+format, args...)}
	}
	return fmt.Errorf("field %.120q %s", bytes.TrimPrefix(path, []byte(".")), fmt.Sprintf(format, args...))
}
