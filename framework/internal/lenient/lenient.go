// Package lenient reads JSON the way the original Marathon and Chronos did, so that existing
// definitions keep working, and rejects input that encoding/json would silently alter.
package lenient

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/syntax"
	"github.com/meros-project/meros/internal/base/textfile/bom"
)

// MaxDepth is the deepest nesting of objects and lists that Clean accepts.
const MaxDepth = 200

// A Problem says why a document was rejected.
type Problem struct {
	Path    string // of the value, such as /env/HOME; empty for the whole document
	Message string // a predicate, such as "is not JSON: ..."
}

// Clean strips a byte order mark and checks that decoding the document loses nothing. It rejects
// invalid UTF-8, unpaired surrogate escapes and keys that repeat with a different value.
func Clean(doc []byte) ([]byte, *Problem) {
	if bom.IsUTF16(doc) {
		return nil, &Problem{Message: "is UTF-16, must be UTF-8"}
	}
	doc = bom.Trim(doc)
	if !json.Valid(doc) {
		line, cause := syntax.JSON(doc)
		return nil, &Problem{Message: fmt.Sprintf("is not JSON: line %d: %s", line, cause)}
	}
	s := scanner{doc: doc}
	if p := s.value(0); p != nil {
		return nil, p
	}
	return doc, nil
}

// A scanner walks a document that is known to be valid JSON.
type scanner struct {
	doc []byte
	at  int
}

// peek skips white space and separators, and returns the first byte of the next token.
func (s *scanner) peek() byte {
	for strings.IndexByte(" \t\r\n,:", s.doc[s.at]) >= 0 {
		s.at++
	}
	return s.doc[s.at]
}

func (s *scanner) value(depth int) *Problem {
	first := s.peek()
	switch {
	case first == '"':
		return s.text()
	case first != '{' && first != '[':
		for s.at < len(s.doc) && strings.IndexByte(" \t\r\n,]}", s.doc[s.at]) < 0 {
			s.at++
		}
		return nil
	case depth == MaxDepth:
		return &Problem{Message: fmt.Sprintf("is nested too deeply, must be at most %d levels deep", MaxDepth)}
	case first == '{':
		return s.object(depth)
	}
	s.at++
	for n := 0; s.peek() != ']'; n++ {
		if p := s.value(depth + 1); p != nil {
			return p.under(strconv.Itoa(n))
		}
	}
	s.at++
	return nil
}

func (s *scanner) object(depth int) *Problem {
	seen := map[string][]byte{}
	for s.at++; s.peek() != '}'; {
		start := s.at
		if p := s.text(); p != nil {
			p.Message = "has a key that " + p.Message
			return p
		}
		key := string(s.doc[start+1 : s.at-1])
		if strings.Contains(key, `\`) {
			_ = json.Unmarshal(s.doc[start:s.at], &key) // the document is valid
		}
		s.peek()
		start = s.at
		if p := s.value(depth + 1); p != nil {
			return p.under(key)
		}
		value := s.doc[start:s.at]
		if earlier, repeats := seen[key]; repeats && !bytes.Equal(earlier, value) {
			p := &Problem{Message: fmt.Sprintf("appears twice, as %.40s and as %.40s, must appear once", earlier, value)}
			return p.under(key)
		}
		seen[key] = value
	}
	s.at++
	return nil
}

func (s *scanner) text() *Problem {
	for s.at++; s.doc[s.at] != '"'; {
		if r, escaped := s.escape(s.at); escaped {
			s.at += len(`\u0000`)
			if !utf16.IsSurrogate(r) {
				continue
			}
			if low, _ := s.escape(s.at); utf16.DecodeRune(r, low) == utf8.RuneError {
				return &Problem{Message: fmt.Sprintf(`contains the unpaired surrogate \u%04x, must be Unicode text`, r)}
			}
			s.at += len(`\u0000`)
			continue
		}
		r, size := utf8.DecodeRune(s.doc[s.at:])
		switch {
		case r == '\\':
			size = 2
		case r == utf8.RuneError && size == 1:
			return &Problem{Message: fmt.Sprintf("contains the byte %#x, must be UTF-8", s.doc[s.at])}
		}
		s.at += size
	}
	s.at++
	return nil
}

// escape decodes the \uXXXX escape at an offset inside a string, if there is one.
func (s *scanner) escape(at int) (rune, bool) {
	if s.doc[at] != '\\' || s.doc[at+1] != 'u' {
		return 0, false
	}
	n, _ := strconv.ParseUint(string(s.doc[at+2:at+6]), 16, 16)
	return rune(n), true
}

func (p *Problem) under(name string) *Problem {
	p.Path = fmt.Sprintf("/%.60s%s", name, p.Path)
	return p
}

// Integer reads a JSON number that has a whole value in any notation, such as 2, 2.0 or 2e0.
func Integer(raw []byte) (int64, bool) {
	if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
		return n, true
	}
	var f *float64
	if json.Unmarshal(raw, &f) != nil || f == nil || *f != math.Trunc(*f) || math.Abs(*f) >= 1<<53 {
		return 0, false
	}
	return int64(*f), true
}

// Unquote returns the number or boolean that a JSON string holds, such as "0.5", and any other
// value unchanged.
func Unquote(raw []byte) []byte {
	var text string
	if json.Unmarshal(raw, &text) != nil {
		return raw
	}
	text = strings.ToLower(strings.TrimSpace(text))
	if !json.Valid([]byte(text)) || strings.IndexByte("-0123456789tf", text[0]) < 0 {
		return raw
	}
	return []byte(text)
}

// Text is a string that can also be decoded from a number or a boolean, which it keeps as written.
type Text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(raw []byte) error {
	if len(raw) > 0 && strings.IndexByte("-0123456789tf", raw[0]) >= 0 {
		*t = Text(raw)
		return nil
	}
	return json.Unmarshal(raw, (*string)(t))
}

// maxWarnings bounds the Warning headers of one response.
const maxWarnings = 20

// WarningHeaders formats warnings as values of the HTTP Warning header (RFC 7234, code 299). The
// values are printable ASCII, whatever the warnings contain.
func WarningHeaders(warnings []string) (values []string) {
	for n, w := range warnings {
		if n == maxWarnings {
			return append(values, fmt.Sprintf(`299 - "and %d more"`, len(warnings)-n))
		}
		values = append(values, fmt.Sprintf("299 - %+.300q", w))
	}
	return values
}
