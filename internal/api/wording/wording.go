// Package wording rewords for people the messages whose form in the API is fixed.
package wording

import (
	"strings"

	"github.com/meros-project/meros/offer"
)

// splitPlace takes apart the reason for a wait. The master begins it with the place in the queue,
// because released launchers look for that there.
func splitPlace(reason string) (place, cause string) {
	place, cause, found := strings.Cut(reason, " in the queue and ")
	if !found || !strings.HasPrefix(place, "is number ") {
		return "", reason
	}
	return place, strings.TrimPrefix(cause, "waits because ")
}

// WithoutPlace returns the reason for a wait without its place in the queue.
func WithoutPlace(reason string) string {
	_, cause := splitPlace(reason)
	return cause
}

// CauseFirst moves the place in the queue to the end of the reason for a wait.
func CauseFirst(reason string) string {
	place, cause := splitPlace(reason)
	if place == "" {
		return reason
	}
	return cause + "; it " + place + " in the queue"
}

// Problem rewords a sentence that tells of p. Marathon reports its own problems under its root group.
func Problem(p offer.Problem, sentence string) string {
	if p.Kind != "service" || p.Subject != "/" {
		return sentence
	}
	return strings.Replace(sentence, "service / ", "Marathon ", 1)
}
