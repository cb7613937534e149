// Package wording rewords for people the messages whose form in the API is fixed.
package wording

import (
	"strings"

	"github.com/meros-project/meros/offer"
)

// splitPlace takes apart the reason for a wait. The master begins it with the place in the queue,
// because released launchers look for that there.
func splitPlace(reason string) (place, cause string) {
	reason = strings.Replace(reason, "is infeasible: ", "cannot start: ", 1)
	place, cause, found := strings.Cut(reason, " in the queue and ")
	if !found || !strings.HasPrefix(place, "is number ") {
		return "", reason
	}
	return place, cause
}

// WithoutPlace returns the reason for a wait without its place in the queue.
func WithoutPlace(reason string) string {
	place, cause := splitPlace(reason)
	if place == "" {
		return cause
	}
	return strings.TrimPrefix(cause, "waits because ")
}

// CauseFirst moves the place in the queue to the end of the reason for a wait.
func CauseFirst(reason string) string {
	place, _ := splitPlace(reason)
	return WithoutPlace(reason) + placeClause(place)
}

// Predicate is like CauseFirst, but keeps the verb, so that the result can follow "it".
func Predicate(reason string) string {
	place, cause := splitPlace(reason)
	return cause + placeClause(place)
}

func placeClause(place string) string {
	if place == "" {
		return ""
	}
	return "; it " + place + " in the queue"
}

// Problem rewords a sentence that tells of p. Marathon reports its own problems under its root group.
func Problem(p offer.Problem, sentence string) string {
	if p.Kind != "service" || p.Subject != "/" {
		return sentence
	}
	if p.Code == "health-checks-cut-off" {
		return strings.Replace(sentence, "service / is ", "apps are ", 1)
	}
	return strings.Replace(sentence, "service / ", "Marathon ", 1)
}
