package message

import (
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
)

// ProblemEventTime is how long an event, such as an election, stays in the list of problems.
const ProblemEventTime = 10 * time.Minute

// Problems replaces the problems that a framework reports.
type Problems struct {
	Problems []offer.Problem
	// Announced says that Problems has all that the framework will start and end after a hold.
	Announced bool
}

// Draining goes only to a framework that subscribed with Drains.
type Draining struct{ Notice offer.DrainNotice }

func (*Problems) Kind() Kind { return KindProblems }
func (*Draining) Kind() Kind { return KindDraining }

// ClipProblems returns a copy of list within offer.MaxProblems and offer.MaxProblemText.
func ClipProblems(list []offer.Problem) (out []offer.Problem) {
	clip := func(s string) string {
		return strings.Clone(strings.ToValidUTF8(s[:min(len(s), offer.MaxProblemText)], ""))
	}
	for _, p := range list[:min(len(list), offer.MaxProblems)] {
		out = append(out, offer.Problem{Kind: clip(p.Kind), Subject: clip(p.Subject), Message: clip(p.Message), Since: p.Since,
			Code: clip(p.Code), Severity: offer.Severity(clip(string(p.Severity))), Advice: clip(p.Advice)})
	}
	return out
}
