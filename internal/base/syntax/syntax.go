// Package syntax explains why JSON or YAML that a person wrote does not parse.
package syntax

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// LooksLikeJSON reports whether text begins as JSON does, or as JSON with a comment would.
func LooksLikeJSON(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) > 0 && (text[0] == '{' || text[0] == '[') || isComment(text)
}

func isComment(text []byte) bool {
	return bytes.HasPrefix(text, []byte("//")) || bytes.HasPrefix(text, []byte("/*"))
}

// JSON returns the line and the cause of the first syntax error in doc, or 0 if there is none.
func JSON(doc []byte) (line int, cause string) {
	bad, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(doc, new(json.RawMessage)))
	if !ok {
		return 0, ""
	}
	at := max(int(bad.Offset)-1, 0)
	before, rest := bytes.TrimRight(doc[:at], " \t\r\n"), doc[at:]
	cause = bad.Error()
	switch {
	case !strings.HasPrefix(cause, "invalid character"):
	case isComment(rest) || rest[0] == '#':
		cause = "JSON allows no comments"
	case (rest[0] == '}' || rest[0] == ']') && bytes.HasSuffix(before, []byte(",")):
		at, cause = len(before), fmt.Sprintf("JSON allows no trailing comma before %c", rest[0])
	case rest[0] == '\'':
		cause = "JSON needs double quotes, not single ones"
	}
	return 1 + bytes.Count(doc[:at], []byte("\n")), cause
}

var (
	tabIndent = regexp.MustCompile(`^ *\t\s*\S`)
	// reservedStart matches a value that begins with an indicator and is no alias, as in a cron schedule.
	reservedStart = regexp.MustCompile(`(?:^\s*-|:)\s+((?:\*(?:\W|$)|[@%` + "`" + `]).*)$`)
)

// YAML returns the line and the cause of err, which the YAML library returned for text.
func YAML(text []byte, err error) (line int, cause string) {
	line, cause = 1, strings.TrimPrefix(err.Error(), "yaml: ")
	if _, err := fmt.Sscanf(cause, "line %d:", &line); err == nil {
		_, cause, _ = strings.Cut(cause, ": ")
	}
	if !strings.Contains(cause, "character") {
		return line, cause
	}
	// The library may name the line on which the enclosing value began.
	lines := strings.Split(string(text), "\n")
	for n := max(line, 1); n <= len(lines); n++ {
		content := strings.TrimSpace(lines[n-1])
		if tabIndent.MatchString(lines[n-1]) {
			return n, "the line is indented with a tab; YAML needs spaces"
		}
		if m := reservedStart.FindStringSubmatch(content); m != nil {
			return n, fmt.Sprintf("a value that begins with %c must be put in quotes: %.60q", m[1][0], m[1])
		}
		if !strings.Contains(cause, "tab") && n > line {
			break
		}
	}
	return line, cause
}
