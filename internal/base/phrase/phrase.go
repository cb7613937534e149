// Package phrase holds the words of Meros' own messages that Meros searches for, so they must not
// change. Programs act on codes. Only two kinds of message come without one, and each kind has a file:
// stored.go and release14.go. Package archtest fails for a search elsewhere.
package phrase

import "strings"

// fixed is not exported, so that no other package can add a phrase.
type fixed string

// String returns the words, for the sentence that must have them.
func (p fixed) String() string { return string(p) }

// In reports whether a message has the phrase.
func (p fixed) In(message string) bool { return strings.Contains(message, string(p)) }

// Begins reports whether a message begins with the phrase.
func (p fixed) Begins(message string) bool { return strings.HasPrefix(message, string(p)) }

// Cut splits a message around the phrase, like strings.Cut.
func (p fixed) Cut(message string) (before, after string, found bool) {
	return strings.Cut(message, string(p))
}

// Replace puts other words in the place of the phrase.
func (p fixed) Replace(message, with string) string {
	return strings.Replace(message, string(p), with, 1)
}
