// Package wording rewords for people the messages whose form in the API is fixed.
package wording

import (
	"regexp"
	"strings"

	"github.com/meros-project/meros/offer"
)

// rewordings apply in order to the reason for a wait.
var rewordings = []struct {
	phrase *regexp.Regexp
	with   string
}{
	{regexp.MustCompile(`is infeasible: `), "cannot start: "},
	{regexp.MustCompile(`(needs|,) 1 (cpu|port)s\b`), "$1 1 $2"},
	{regexp.MustCompile(`no suitable slave has .*? available`), "$0, apart from any room kept for planned work"},

	// Where a quota is in the way, the master's words would suggest that the slaves are full.
	{regexp.MustCompile(`; freed resources are set aside for it`), ""},
	{regexp.MustCompile(`((?:exceed the quota limit|the free resources are) .*); it lacks (\S*\d)`), "$1; it needs $2 more than is left"},
}

// taskText finds the phrases after which a reason quotes a task's own error, up to its end.
var taskText = regexp.MustCompile(`\bTASK_[A-Z_]+: |\blast attempt: |\bbacks off until |\bis parked `)

// reword applies the rewordings to the part of a reason that Meros wrote.
func reword(reason string) string {
	end := len(reason)
	if found := taskText.FindStringIndex(reason); found != nil {
		end = found[0]
	}

	ours := reason[:end]
	for _, r := range rewordings {
		ours = r.phrase.ReplaceAllString(ours, r.with)
	}
	return ours + reason[end:]
}

// splitPlace takes apart the reason for a wait. The master begins it with the place in the queue,
// because released launchers look for that there.
func splitPlace(reason string) (place, cause string) {
	reason = reword(reason)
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
