package console

import (
	"slices"
	"strings"
	"unicode"
)

// A search is the parameter q: words that must all occur, in any letter case.
type search []string

const maxSearchWords = 8

func (q *request) search() (found search) {
	words, _ := splitSearch(strings.ToLower(q.param("q")))
	for _, w := range words[:min(len(words), maxSearchWords)] {
		found = append(found, w.text)
	}
	return found
}

// A word is a part of a search, without its quotes.
type word struct {
	text   string
	keyEnd int // the index of the first "=" that was outside quotes; zero if none was
}

// label splits the word at its first "=" outside quotes, or else at its first.
func (w word) label() (key, value string, ok bool) {
	if w.keyEnd > 0 {
		return w.text[:w.keyEnd], w.text[w.keyEnd+1:], true
	}
	key, value, ok = strings.Cut(w.text, "=")
	return key, value, ok && key != ""
}

// splitSearch splits text at spaces outside quotes, and reports whether all quotes are closed. A quote
// opens only at the start of a word or after "=", so O'Brien needs none. Within double quotes, a
// backslash protects the next character.
func splitSearch(text string) (words []word, closed bool) {
	var w word
	var quote rune
	escaped := false
	for _, r := range text + " " {
		mayOpen := w.text == "" || strings.HasSuffix(w.text, "=")
		switch {
		case escaped:
			w.text += string(r)
			escaped = false
		case quote == '"' && r == '\\':
			escaped = true
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && mayOpen && (r == '"' || r == '\''):
			quote = r
		case quote == 0 && r == '=' && w.keyEnd == 0:
			w.keyEnd = len(w.text)
			w.text += "="
		case quote != 0 || !unicode.IsSpace(r):
			w.text += string(r)
		case w.text != "":
			words, w = append(words, w), word{}
		}
	}
	if quote != 0 {
		words = append(words, word{text: strings.TrimSpace(w.text)})
	}
	return words, quote == 0
}

// labelSearch returns the search for a label.
func labelSearch(key, value string) string {
	quoted := func(text, special string) string {
		if !strings.ContainsAny(text, special) && !strings.ContainsFunc(text, unicode.IsSpace) {
			return text
		}
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
	}
	return quoted(key, `"'=`) + "=" + quoted(value, `"'`)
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
