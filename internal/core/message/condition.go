package message

// A Condition is the result of a slave's self-check. Each implies the effects of those before it.
type Condition uint8

// The conditions, from best to worst.
const (
	Fit      Condition = iota
	Degraded           // it is chosen last
	Unfit              // it gets no new work, except work that needs one of its volumes
	Stalled            // a write does not complete, so it can start nothing and report no status
	Hung               // the stall has lasted so long that its jobs may be replaced
)
