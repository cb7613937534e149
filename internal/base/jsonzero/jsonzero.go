// Package jsonzero compares JSON apart from members that are zero, which a deploy may add to a struct.
package jsonzero

import (
	"bytes"
	"encoding/json"
	"slices"
)

// WithoutZeros leaves the members that are zero out of the objects in compact JSON, and then those that
// have become empty. It accepts any bytes, and may return text itself. Stored hashes depend on its result.
func WithoutZeros(text []byte) []byte {
	var out []byte
	copied := 0 // text[:copied] is dealt with
	for at := 0; at < len(text); at++ {
		if text[at] == '"' {
			at = closingQuote(text, at)
			continue
		}
		endsValue := at > 0 && (text[at] == ',' || text[at] == '}')
		if !endsValue {
			continue
		}
		mayBeEmptied := copied > 0 && text[at-1] == '}'
		if !mayBeEmptied && startOfZeroMember(text[:at]) < 0 {
			continue
		}

		out = append(slices.Grow(out, len(text)-copied), text[copied:at]...)
		copied = at
		switch start := startOfZeroMember(out); {
		case start < 0:
		case out[start-1] == ',':
			out = out[:start-1]
		case text[at] == ',': // it is the first member, so the comma behind it goes
			out = out[:start]
			copied++
		default:
			out = out[:start]
		}
	}
	if copied == 0 {
		return text
	}
	return append(out, text[copied:]...)
}

// closingQuote returns the index at which a string ends, or len(text).
func closingQuote(text []byte, opening int) int {
	for end := opening + 1; ; end++ {
		n := bytes.IndexByte(text[end:], '"')
		if n < 0 {
			return len(text)
		}
		end += n
		if !isEscaped(text, end) {
			return end
		}
	}
}

func isEscaped(text []byte, at int) (escaped bool) {
	for ; at > 0 && text[at-1] == '\\'; at-- {
		escaped = !escaped
	}
	return escaped
}

// zeroEndings has the ends of the members that nobody has set, from the key's closing quote, by their
// last byte.
var zeroEndings = [256][]string{
	'"': {`":""`, `":"0001-01-01T00:00:00Z"`},
	'0': {`":0`},
	'e': {`":false`},
	'l': {`":null`},
	']': {`":[]`},
	'}': {`":{}`},
}

// startOfZeroMember returns the index of the key if text ends with a member that is zero, or else -1.
// Text is not empty.
func startOfZeroMember(text []byte) int {
	for _, ending := range zeroEndings[text[len(text)-1]] {
		closing := len(text) - len(ending)
		if closing < 0 || text[closing+1] != ':' || string(text[closing:]) != ending {
			continue
		}
		start := bytes.LastIndexByte(text[:closing], '"')
		for start > 0 && isEscaped(text, start) {
			start = bytes.LastIndexByte(text[:start], '"')
		}
		if start > 0 && (text[start-1] == '{' || text[start-1] == ',') {
			return start
		}
	}
	return -1
}

// DifferInAddedZeros reports whether one text is the other with further members that are zero. Unlike a
// comparison by WithoutZeros, it tells the set {"a":{}} from {"b":{}}.
func DifferInAddedZeros(a, b []byte) bool {
	if !bytes.Equal(WithoutZeros(a), WithoutZeros(b)) {
		return false
	}
	var x, y any
	if json.Unmarshal(a, &x) != nil || json.Unmarshal(b, &y) != nil {
		return false
	}
	return hasKeysOf(x, y) || hasKeysOf(y, x)
}

// hasKeysOf reports whether whole has every key of part, at any depth.
func hasKeysOf(whole, part any) bool {
	switch part := part.(type) {
	case map[string]any:
		object, _ := whole.(map[string]any)
		for key, value := range part {
			if own, found := object[key]; !found || !hasKeysOf(own, value) {
				return false
			}
		}
	case []any:
		list, _ := whole.([]any)
		return slices.EqualFunc(list, part, hasKeysOf)
	}
	return true
}
