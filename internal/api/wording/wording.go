// Package wording arranges messages and amounts for people.
package wording

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
)

// WithoutPlace returns the reason for a wait without its place in the queue.
func WithoutPlace(reason string) string {
	position, cause := phrase.CutPlace(reason)
	if position > 0 && phrase.WaitsBecause.Begins(cause) {
		return cause[len(phrase.WaitsBecause):]
	}
	return cause
}

// CauseFirst moves the place in the queue to the end of the reason for a wait.
func CauseFirst(reason string) string {
	position, _ := phrase.CutPlace(reason)
	return WithoutPlace(reason) + placeClause(position)
}

// Predicate is like CauseFirst, but keeps the verb, so that the result can follow "it".
func Predicate(reason string) string {
	position, cause := phrase.CutPlace(reason)
	return cause + placeClause(position)
}

func placeClause(position int) string {
	if position == 0 {
		return ""
	}
	return fmt.Sprintf("; it is number %d in the queue", position)
}

// Problem rewords a sentence that tells of p. Marathon reports its own problems under its root group.
func Problem(p offer.Problem, sentence string) string {
	if p.Kind == "demand" { // not "job", because it may stand for many, and outlive the one that it is named for
		return strings.Replace(sentence, "demand "+p.Subject, "work queued as "+p.Subject, 1)
	}
	if p.Kind != "service" || p.Subject != "/" {
		return sentence
	}
	if p.Code == "health-checks-cut-off" {
		return strings.Replace(sentence, "service / is ", "apps are ", 1)
	}
	return strings.Replace(sentence, "service / ", "Marathon ", 1)
}
