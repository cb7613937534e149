// Package duty is what the duties of a slave share: their way to the core, which collects their
// problems for the masters. slave/duties.go lists them.
package duty

import (
	"strings"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// A Reporter passes events to the core without waiting. Any goroutine may call it.
type Reporter func(...slavecore.Event)

// SetProblem lists a problem of this slave on the masters until ClearProblem, in place of any with
// the same code. The masters fill in Kind, Subject and Since.
func (report Reporter) SetProblem(p offer.Problem) { report(slavecore.SetProblem{Problem: p}) }

// ClearProblem ends the problem with a code.
func (report Reporter) ClearProblem(code string) { report.SetProblem(offer.Problem{Code: code}) }

// PassingProblem is SetProblem for a problem that clears itself after message.ProblemEventTime.
func (report Reporter) PassingProblem(p offer.Problem) {
	report(slavecore.SetProblem{Problem: p, Event: true})
}

// MaxText is where SanitizeText cuts a text.
const MaxText = 200

// SanitizeText makes a text that a task may have written safe to show, and bounds its length.
func SanitizeText(text string) string {
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
	if len(text) > MaxText {
		text = strings.ToValidUTF8(text[:MaxText], "") + "..."
	}
	return text
}
