package offer

import "time"

// Limits on the problems that one framework reports.
const (
	// MaxProblems is how many problems the master keeps for one framework.
	MaxProblems = 100
	// MaxProblemText is how many bytes it keeps of each text in a Problem.
	MaxProblemText = 512
)

// A Problem is something that a framework wants operators to see, such as a service that is down.
// The master shows it in `meros status` and in the console, and does not act on it.
type Problem struct {
	Kind    string    `json:"kind"`           // what Subject is: service, deployment, job, slave, or a kind of your own
	Subject string    `json:"subject"`        // its ID or name
	Message string    `json:"message"`        // continues "KIND SUBJECT ...", as in "has 0 of 2 instances available"
	Since   time.Time `json:"since,omitzero"` // zero if unknown
}

// String returns the problem as a sentence.
func (p Problem) String() string { return p.Kind + " " + p.Subject + " " + p.Message }
