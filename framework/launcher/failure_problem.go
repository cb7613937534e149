package launcher

import (
	"fmt"

	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/offer"
)

// reportFailures lists failures whose errors perhaps nobody reads.
func (ld *leadership) reportFailures(e queue.Failures) {
	flag := launcherFlag(ld.l.name())
	var list []offer.Problem
	for _, f := range e.Cleanups {
		list = append(list, offer.Problem{Code: "cleanup-failed", Severity: offer.SeverityWarning, Kind: "job", Subject: f.Name, Since: f.Since,
			Message: fmt.Sprintf("has failed as a clean-up: %s; failed: %d", f.Error, f.Count),
			Advice:  "Clean up by hand and forget its workflow, or remove the cause and run: meros batch retry " + shellword.Quote(f.ID) + flag})
	}
	for _, f := range e.Failing {
		message := fmt.Sprintf("has failed %d calls in a row", f.Count)
		if f.Error != "" {
			message += "; last error: " + f.Error
		}
		list = append(list, offer.Problem{Code: "calls-failing", Severity: offer.SeverityWarning, Kind: "job", Subject: f.Name, Since: f.Since,
			Message: message,
			Advice:  "Repair it, and retry or forget the calls. To list them, run: meros batch --failed --name " + shellword.Quote(f.Name) + flag})
	}
	for _, f := range e.Retrying {
		advice := "Deploy a fix, and they go on. To see one step, run: meros batch show " + shellword.Quote(f.ID) + flag
		if f.Workflow != "" {
			advice += ". If the fix is a setting or a new field of the input, retry each workflow: meros batch retry " + shellword.Quote(f.Workflow) + flag
		}
		list = append(list, offer.Problem{Code: "steps-failing", Severity: offer.SeverityWarning, Kind: "job", Subject: f.Name, Since: f.Since,
			Message: fmt.Sprintf("keeps failing as a step, and its workflows wait: %s; retrying: %d", f.Error, f.Count),
			Advice:  advice})
	}
	for _, f := range e.FullRounds {
		list = append(list, offer.Problem{Code: "signals-refused", Severity: offer.SeverityWarning, Kind: "job", Subject: f.Name,
			Message: fmt.Sprintf("has calls with no room for the signal that they wait for; waiting: %d", f.Count),
			Advice:  "Deploy a workflow that calls task.Continue instead of this wait. Then run: meros batch skip " + shellword.Quote(f.ID) + flag})
	}
	ld.l.note("report problems", ld.session.SetProblems("failures", list))
}
