package launcher

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// An Avoided is a Slave that gets no tasks that another one could run, Until a time and for the
// reason in Why. See [core.Avoided].
type Avoided = core.Avoided

// Avoided returns the slaves where tasks fail that then succeed elsewhere, the worst first. The
// master lists them among the cluster's problems. A stand-by instance knows of none.
func (l *Launcher) Avoided() []Avoided {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.core.Avoided()
}

func (l *Launcher) reportAvoided(e core.Avoiding) {
	var problems []offer.Problem
	for _, a := range e.Slaves {
		problems = append(problems, offer.Problem{Code: "slave-avoided", Severity: offer.SeverityWarning,
			Advice: "Find what the failed tasks lacked on this host, or drain it.",
			Kind:   "slave", Subject: string(a.Slave), Since: a.Since,
			Message: fmt.Sprintf("(%s) is avoided until %s: %s", a.Hostname, a.Until.UTC().Format(time.TimeOnly+" MST"), a.Why)})
	}
	for _, a := range e.Suspects {
		problems = append(problems, offer.Problem{Code: "slave-suspected", Severity: offer.SeverityWarning,
			Kind: "slave", Subject: string(a.Slave), Since: a.Since,
			Advice:  "Read the output of the task that failed. If the host is at fault, repair or drain it.",
			Message: fmt.Sprintf("(%s) may be faulty: %s", a.Hostname, a.Why)})
	}
	l.log.Warn("the set of avoided slaves has changed", "slaves", problems)
	l.note("report problems", l.session.SetProblems("launcher", problems))
}
