package console

import (
	"slices"
	"strings"
	"unicode"
)

// A search is the parameter q: words that must all occur, in any letter case.
type search []string

const maxSearchWords = 8

func (q *request) search() search {
	words, _ := splitSearch(strings.ToLower(q.param("q")))
	return words[:min(len(words), maxSearchWords)]
}

// splitSearch splits text at spaces outside quotes, and reports whether all quotes are closed. A quote
// opens only at the start of a word or after "=", so O'Brien needs none. Within double quotes, a
// backslash protects the next character.
func splitSearch(text string) (words []string, closed bool) {
	var word []rune
	var quote rune
	escaped := false
	for _, r := range text + " " {
		mayOpen := len(word) == 0 || word[len(word)-1] == '='
		switch {
		case escaped:
			word, escaped = append(word, r), false
		case quote == '"' && r == '\\':
			escaped = true
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && mayOpen && (r == '"' || r == '\''):
			quote = r
		case quote != 0 || !unicode.IsSpace(r):
			word = append(word, r)
		case len(word) > 0:
			words, word = append(words, string(word)), nil
		}
	}
	if quote != 0 {
		words = append(words, strings.TrimSpace(string(word)))
	}
	return words, quote == 0
}

// labelSearch returns the search for a label.
func labelSearch(key, value string) string {
	quoted := func(text string) string {
		if !strings.ContainsAny(text, `"'`) && !strings.ContainsFunc(text, unicode.IsSpace) {
			return text
		}
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
	}
	return quoted(key) + "=" + quoted(value)
}

// matches also finds an app, such as /shop/api, in the IDs of its tasks, which begin with shop_api.
func (s search) matches(texts ...string) bool {
	for _, word := range s {
		inTaskID := word
		if len(word) > 1 && strings.Contains(word, "/") {
			inTaskID = strings.ReplaceAll(strings.TrimPrefix(word, "/"), "/", "_")
		}
		if !slices.ContainsFunc(texts, func(text string) bool {
			text = strings.ToLower(text)
			return strings.Contains(text, word) || inTaskID != word && strings.HasPrefix(text, inTaskID)
		}) {
			return false
		}
	}
	return true
}
