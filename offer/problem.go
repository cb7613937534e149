package offer

import "time"

// Limits on the problems that one framework reports.
const (
	// MaxProblems is how many problems the master keeps for one framework.
	MaxProblems = 100
	// MaxProblemText is how many bytes it keeps of each text in a Problem.
	MaxProblemText = 512
)

// Severity says how urgent a Problem is.
type Severity string

// The severities, most urgent first.
const (
	SeverityCritical Severity = "critical" // work cannot start, or a service is down
	SeverityWarning  Severity = "warning"  // work goes on, but someone should look
	SeverityInfo     Severity = "info"     // a past event that needs no action
)

// A Problem is something that operators should see, such as a service that is down. Masters, slaves
// and frameworks report them. The masters list them, and do not act on them; see docs/reference/problems.md.
type Problem struct {
	Kind    string    `json:"kind"`           // what Subject is: cluster, master, slave, framework, service, deployment, job, or a kind of your own
	Subject string    `json:"subject"`        // its ID or name
	Message string    `json:"message"`        // continues "KIND SUBJECT ...", as in "has 0 of 2 instances available"
	Since   time.Time `json:"since,omitzero"` // when it began; defaults to when the master first heard of it

	// Code names the type of problem for programs and alerts, in up to 64 lower-case letters, digits
	// and dashes, as in "slave-unreachable". Anything else is listed as "other".
	Code     string   `json:"code,omitempty"`
	Severity Severity `json:"severity,omitempty"` // defaults to SeverityWarning
	Advice   string   `json:"advice,omitempty"`   // what to do, in whole sentences
}

// String returns the problem as a sentence.
func (p Problem) String() string { return p.Kind + " " + p.Subject + " " + p.Message }
