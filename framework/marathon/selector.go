package marathon

import (
	"fmt"
	"slices"
	"strings"
)

// A selector says which labels are wanted: "a, b==c, d!=e, f in (g, h), i notin (j)". All of it must be true. A backslash takes the meaning
// from the character behind it.
type selector []term

type term struct {
	key    string
	op     string // "", "==", "!=", "in" or "notin"
	values []string
}

func (s selector) matches(labels map[string]string) bool {
	for _, t := range s {
		value, there := labels[t.key]
		in := there && slices.Contains(t.values, value)
		if t.op == "" && !there || (t.op == "==" || t.op == "in") && !in || (t.op == "!=" || t.op == "notin") && (in || !there) {
			return false
		}
	}
	return true
}

// parseSelector reads a selector.
func parseSelector(text string) (selector, error) {
	words, err := scan(text)
	if err != nil {
		return nil, err
	}
	next := func() (w word) {
		if len(words) > 0 {
			w, words = words[0], words[1:]
		}
		return w
	}
	var out selector
	for {
		key := next()
		if !key.name {
			return nil, fmt.Errorf("has %q where the name of a label must be", key.text)
		}
		t := term{key: key.text}
		if len(words) > 0 && words[0].text != "," {
			op := next()
			switch t.op = op.text; t.op {
			case "==", "!=":
				value := next()
				if !value.name {
					return nil, fmt.Errorf("has %q where a value must be", value.text)
				}
				t.values = []string{value.text}
			case "in", "notin":
				if next().text != "(" {
					return nil, fmt.Errorf("has no ( after %s", t.op)
				}
				for {
					value, sep := next(), next()
					if !value.name || sep.text != "," && sep.text != ")" {
						return nil, fmt.Errorf("has a list after %s that is not like (a, b)", t.op)
					}
					if t.values = append(t.values, value.text); sep.text == ")" {
						break
					}
				}
			default:
				return nil, fmt.Errorf("has %q where ==, !=, in or notin must be", op.text)
			}
		}
		out = append(out, t)
		switch sep := next(); {
		case sep.text == "":
			return out, nil
		case sep.text != ",":
			return nil, fmt.Errorf("has %q where a comma must be", sep.text)
		}
	}
}

type word struct {
	text string
	name bool // and not a sign
}

func scan(text string) (words []word, err error) {
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case c == ' ' || c == '\t':
			i++
		case strings.IndexByte("(),", c) >= 0:
			words = append(words, word{text: text[i : i+1]})
			i++
		case strings.HasPrefix(text[i:], "==") || strings.HasPrefix(text[i:], "!="):
			words = append(words, word{text: text[i : i+2]})
			i += 2
		default:
			var b strings.Builder
			for ; i < len(text) && strings.IndexByte(" \t(),=!", text[i]) < 0; i++ {
				if text[i] == '\\' {
					if i++; i == len(text) {
						return nil, fmt.Errorf("ends with a backslash")
					}
				}
				b.WriteByte(text[i])
			}
			if b.Len() == 0 {
				return nil, fmt.Errorf("has %q, must have == or !=", text[i:i+1])
			}
			words = append(words, word{b.String(), true})
		}
	}
	return words, nil
}
