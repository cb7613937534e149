package admin

import (
	"bytes"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/internal/base/settings"
)

const (
	noBreakSpaces = "\u00a0\u2007\u202f"
	noBreakAdvice = "has a no-break space, as text copied from a web page does; replace it with a plain space"
)

// blameNoBreakSpace returns the outcome of reading a file, given the parser's own, which may be nil.
// A no-break space looks like a space, but YAML takes it for a part of a key or a value.
func blameNoBreakSpace(text []byte, err error) error {
	if !bytes.ContainsAny(text, noBreakSpaces) {
		return err
	}
	if doc, unparsed := settings.ParseMapping(text); unparsed == nil {
		if line := misreadLine(doc); line > 0 {
			return fmt.Errorf("line %d: %s", line, noBreakAdvice)
		}
	}
	if err == nil {
		return nil
	}
	for i, line := range strings.Split(string(text), "\n") {
		if content, _, _ := strings.Cut(line, "#"); strings.ContainsAny(content, noBreakSpaces) {
			return fmt.Errorf("line %d: %s (%w)", i+1, noBreakAdvice, err) // the cause may be another
		}
	}
	return err
}

// misreadLine returns the first line where a no-break space was meant as white space, or 0: in an
// unquoted key, or at either end of an unquoted value.
func misreadLine(n *yaml.Node) int {
	for i, child := range n.Content {
		isKey := n.Kind == yaml.MappingNode && i%2 == 0
		inKey := isKey && strings.ContainsAny(child.Value, noBreakSpaces)
		atEnd := strings.Trim(child.Value, noBreakSpaces) != child.Value
		if child.Style == 0 && (inKey || atEnd) {
			return child.Line
		}
		if line := misreadLine(child); line > 0 {
			return line
		}
	}
	return 0
}
