package launcher

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// An Avoided is a Slave that gets no tasks that another one could run, Until a time and for the
// reason in Why. See [core.Avoided].
type Avoided = core.Avoided

// Avoided returns the slaves where tasks fail that then succeed elsewhere, the worst first. The
// master lists them among the cluster's problems. A stand-by instance knows of none.
//
// A slave is avoided once two tasks have failed on it and succeeded elsewhere, with no success on it in
// between. A retry that still runs counts as a success after twice the time of the failed attempts, and
// 10 s at least. The slave must also do clearly worse than the others did in the same time. If a tenth
// of the calls fail elsewhere, that takes six failures in a row; if half fail, twenty. A slave on which
// a task succeeded in the last 10 minutes needs at least five.
//
// While the other slaves are full, a retry waits 2 s for them. After further failures on the same slave
// it waits 20 s, 200 s and 5 minutes. The last retry waits 10 minutes, unless the task has Preempt. A
// slave for which the last retries of two tasks wait is listed as the problem "slave-suspected". Once
// a slave has been avoided, retries wait on until 10 minutes pass in which no task fails there, and
// none that has failed there succeeds elsewhere.
func (l *Launcher) Avoided() []Avoided {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.core.Avoided()
}

func (l *Launcher) reportAvoided(e launchercore.Avoiding) {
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
