package apply

import (
	"regexp"
	"slices"
	"strings"
)

// structuralNoBreak matches a no-break space in a line's indentation, or after its key.
var structuralNoBreak = regexp.MustCompile(`^[\s{\[-]*("?[\w.-]+"?: *)?[\x{a0}\x{202f}]`)

// explainPasted names what copying from a web page has left in text that did not parse, or nil.
func explainPasted(text []byte) error {
	for i, line := range strings.Split(string(text), "\n") {
		switch {
		case strings.HasPrefix(line, "```") || strings.HasPrefix(line, "~~~"):
			return &lineError{i + 1, "is a Markdown code fence; keep only the lines between the fences"}
		case structuralNoBreak.MatchString(line):
			return &lineError{i + 1, "has no-break spaces, as text copied from a web page does; replace them with plain spaces"}
		}
	}
	return nil
}

// misread reports whether YAML has taken no-break spaces for a part of a key.
func misread(v *value) bool {
	return slices.ContainsFunc(v.keys, structuralNoBreak.MatchString) || slices.ContainsFunc(v.items, misread)
}
