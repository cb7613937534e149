package apply

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/internal/base/syntax"
)

const (
	maxDefinitionFile  = 8 << 20 // bytes of a file, and of the JSON that its YAML expands to
	maxDefinitionDepth = 100
	maxYAMLValues      = 250_000
)

// A value is JSON, or YAML converted to it, with the lines that its parts came from.
type value struct {
	line  int
	raw   json.RawMessage
	keys  []string // of an object; as many as items
	items []*value // of an object or a list

	hasAnchor bool // it defines a YAML anchor, or one of its parts does
}

func (v *value) isObject() bool { return v.raw[0] == '{' }
func (v *value) isList() bool   { return v.raw[0] == '[' }

// get returns a field in any letter case, or a list's element by its index, or nil.
func (v *value) get(key string) *value {
	i := slices.IndexFunc(v.keys, func(k string) bool { return strings.EqualFold(k, key) })
	if n, err := strconv.Atoi(key); err == nil && v.isList() {
		i = n
	}
	if i < 0 || i >= len(v.items) {
		return nil
	}
	return v.items[i]
}

// text returns a field that is a string, or "".
func (v *value) text(key string) (s string) {
	if field := v.get(key); field != nil {
		_ = json.Unmarshal(field.raw, &s)
	}
	return s
}

// lineOf returns the line of a field, named as /a/0/b or a[0].b, or of the nearest that exists.
func (v *value) lineOf(path string) int {
	separators := ".[]"
	if strings.HasPrefix(path, "/") {
		separators = "/"
	}
	for _, key := range strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		next := v.get(key)
		if next == nil {
			break
		}
		v = next
	}
	return v.line
}

// A lineError is a fault at a line of a file.
type lineError struct {
	line    int
	message string
}

func (e *lineError) Error() string { return fmt.Sprintf("%d: %s", e.line, e.message) }

func tooDeep(line int) error {
	return &lineError{line, fmt.Sprintf("is nested too deeply (allowed: %d levels)", maxDefinitionDepth)}
}

// meantAsJSON matches text whose first key is in double quotes, or that begins with a comment of
// JavaScript. Flow-style YAML begins with a bracket too, but rarely quotes its keys.
var meantAsJSON = regexp.MustCompile(`^[\s\[\]{}]*("|//|/\*|$)`)

// parseDocuments reads a sequence of JSON values or of YAML documents. Text that does not parse as
// JSON is read as YAML, unless it was meant as JSON and maybeYAML is not set: YAML would give some
// mistakes in JSON another meaning, and explain the others badly.
func parseDocuments(text []byte, maybeYAML bool) ([]*value, error) {
	for i, line := range bytes.Split(text, []byte("\n")) {
		if !utf8.Valid(line) {
			return nil, &lineError{i + 1, "is not valid UTF-8"}
		}
	}
	docs, err := parseJSONOrYAML(text, maybeYAML)
	if err != nil || slices.ContainsFunc(docs, func(v *value) bool { return v.raw[0] == '"' || misread(v) }) {
		if cause := explainPasted(text); cause != nil {
			return nil, cause
		}
	}
	return docs, err
}

func parseJSONOrYAML(text []byte, maybeYAML bool) ([]*value, error) {
	if syntax.LooksLikeJSON(text) {
		if docs, err := parseJSON(text); err == nil || !maybeYAML && meantAsJSON.Match(text) {
			return docs, err
		}
	}
	return parseYAML(text)
}

type jsonParser struct {
	text       []byte
	decoder    *json.Decoder
	seen, line int // line is that of the offset seen
}

func parseJSON(text []byte) (docs []*value, err error) {
	p := &jsonParser{text: text, decoder: json.NewDecoder(bytes.NewReader(text)), line: 1}
	p.decoder.UseNumber()
	for p.next() < len(text) {
		start, firstLine := p.seen, p.line
		v, err := p.value(0)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("the file ends within a value")
		} else if errors.As(err, new(*json.SyntaxError)) {
			if line, cause := syntax.JSON(text[start:]); line > 0 {
				err = &lineError{firstLine + line - 1, "is not JSON: " + cause}
			}
		}
		if err != nil && !errors.As(err, new(*lineError)) {
			p.next()
			err = &lineError{p.line, "is not JSON: " + err.Error()}
		}
		if err != nil {
			return nil, err
		}
		docs = append(docs, v)
	}
	return docs, nil
}

// next moves to the start of the next token and returns its offset.
func (p *jsonParser) next() int {
	at := max(p.seen, len(p.text)-len(bytes.TrimLeft(p.text[p.decoder.InputOffset():], " \t\r\n,:")))
	p.line += bytes.Count(p.text[p.seen:at], []byte("\n"))
	p.seen = at
	return at
}

func (p *jsonParser) value(depth int) (*value, error) {
	start := p.next()
	v := &value{line: p.line}
	if depth > maxDefinitionDepth {
		return nil, tooDeep(v.line)
	}
	first, err := p.decoder.Token()
	if err != nil {
		return nil, err
	}
	if _, nested := first.(json.Delim); nested {
		for p.decoder.More() {
			p.next()
			line := p.line
			if first == json.Delim('{') {
				key, err := p.decoder.Token()
				if err != nil {
					return nil, err
				}
				name, _ := key.(string)
				v.keys = append(v.keys, name)
			}
			item, err := p.value(depth + 1)
			if err != nil {
				return nil, err
			}
			item.line = line
			v.items = append(v.items, item)
		}
		if _, err := p.decoder.Token(); err != nil {
			return nil, err
		}
	}
	v.raw = p.text[start:p.decoder.InputOffset()]
	return v, nil
}

// A yamlConverter writes all values of a file to one buffer, which bounds what aliases expand to.
type yamlConverter struct {
	out   []byte
	steps int // fields looked at, which bounds merges
	spans []span

	maxBytes, maxValues int
}

type span struct {
	of       *value
	from, to int
}

func parseYAML(text []byte) (docs []*value, err error) {
	c := yamlConverter{maxBytes: maxDefinitionFile, maxValues: maxYAMLValues}
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if err := decoder.Decode(&doc); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			line, cause := syntax.YAML(text, err)
			return nil, &lineError{line, "is not YAML: " + cause}
		}
		if len(doc.Content) == 0 || doc.Content[0].ShortTag() == "!!null" {
			continue
		}
		v, err := c.value(doc.Content[0], 0)
		if err != nil {
			return nil, err
		}
		docs = append(docs, v)
	}
	for _, s := range c.spans {
		s.of.raw = c.out[s.from:s.to]
	}
	return docs, nil
}

// YAMLToJSON converts a document as apply does: text stays as it was typed, and aliases are refused
// as soon as they expand to more than maxBytes.
func YAMLToJSON(doc *yaml.Node, maxBytes int) ([]byte, error) {
	c := yamlConverter{maxBytes: maxBytes, maxValues: maxYAMLValues + countNodes(doc)}
	if _, err := c.value(doc, 0); err != nil {
		return nil, fmt.Errorf("line %w", err)
	}
	return c.out, nil
}

// countNodes does not follow aliases.
func countNodes(n *yaml.Node) int {
	count := 1
	for _, child := range n.Content {
		count += countNodes(child)
	}
	return count
}

func (c *yamlConverter) check(n *yaml.Node, depth int) error {
	c.steps++
	if depth > maxDefinitionDepth {
		return tooDeep(n.Line)
	}
	if len(c.out) > c.maxBytes || c.steps > c.maxValues {
		return &lineError{n.Line, fmt.Sprintf("the file expands to too much (allowed: %d KiB, %d values)", c.maxBytes>>10, c.maxValues)}
	}
	return nil
}

func (c *yamlConverter) value(n *yaml.Node, depth int) (*value, error) {
	if err := c.check(n, depth); err != nil {
		return nil, err
	}
	v, from := &value{line: n.Line, hasAnchor: n.Anchor != ""}, len(c.out)
	children, keys, brackets := n.Content, []*yaml.Node(nil), "[]"
	switch n.Kind {
	case yaml.AliasNode:
		return c.value(n.Alias, depth+1)
	case yaml.ScalarNode:
		c.out = appendScalar(c.out, n)
		c.spans = append(c.spans, span{v, from, len(c.out)})
		return v, nil
	case yaml.MappingNode:
		var err error
		if keys, children, err = c.fields(n, depth); err != nil {
			return nil, err
		}
		brackets = "{}"
	}
	c.out = append(c.out, brackets[0])
	for i, child := range children {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		if keys != nil {
			v.keys = append(v.keys, keys[i].Value)
			c.out = append(appendString(c.out, keys[i].Value), ':')
		}
		item, err := c.value(child, depth+1)
		if err != nil {
			return nil, err
		}
		if keys != nil {
			item.line = keys[i].Line
		}
		item.hasAnchor = item.hasAnchor && child.Kind != yaml.AliasNode
		v.hasAnchor = v.hasAnchor || item.hasAnchor
		v.items = append(v.items, item)
	}
	c.out = append(c.out, brackets[1])
	c.spans = append(c.spans, span{v, from, len(c.out)})
	return v, nil
}

// fields returns a mapping's own fields, and then those that "<<" merges in and it lacks.
func (c *yamlConverter) fields(n *yaml.Node, depth int) (keys, values []*yaml.Node, err error) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Kind != yaml.MappingNode {
		return nil, nil, &lineError{n.Line, "<<: is not a mapping or a list of mappings"}
	}
	var merged []*yaml.Node
	has := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		switch key := pair[0]; {
		case key.Kind != yaml.ScalarNode:
			return nil, nil, &lineError{key.Line, "a key is not text"}
		case key.ShortTag() == "!!merge" && pair[1].Kind == yaml.SequenceNode:
			merged = append(merged, pair[1].Content...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, pair[1])
		case has[key.Value]:
			return nil, nil, &lineError{key.Line, fmt.Sprintf("%.60s: is there twice", key.Value)}
		default:
			has[key.Value] = true
			keys, values = append(keys, key), append(values, pair[1])
		}
	}
	for _, m := range merged {
		if err := c.check(m, depth); err != nil {
			return nil, nil, err
		}
		moreKeys, moreValues, err := c.fields(m, depth+1)
		if err != nil {
			return nil, nil, err
		}
		c.steps += len(moreKeys)
		for i, key := range moreKeys {
			if !has[key.Value] {
				has[key.Value] = true
				keys, values = append(keys, key), append(values, moreValues[i])
			}
		}
	}
	return keys, values, nil
}

// appendScalar keeps a number as it is written. One that JSON has no form for, such as 0755, stays
// text, as it does in an environment variable.
func appendScalar(out []byte, n *yaml.Node) []byte {
	switch tag, lower := n.ShortTag(), strings.ToLower(n.Value); {
	case tag == "!!null":
		return append(out, "null"...)
	case tag == "!!bool" && (lower == "true" || lower == "false"):
		return append(out, lower...)
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(n.Value)) && strings.Trim(lower, "0123456789+-.e") == "":
		return append(out, n.Value...)
	}
	return appendString(out, n.Value)
}

func appendString(out []byte, s string) []byte {
	quoted, _ := json.Marshal(s) // a string always has a form
	return append(out, quoted...)
}
