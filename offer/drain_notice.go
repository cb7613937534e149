package offer

import "time"

// A DrainNotice tells a framework that an operator is draining a slave on which it has tasks with
// a Budget. The master kills each of them as soon as its budget is met without it, so a framework
// moves a service without a gap by starting a replacement elsewhere.
type DrainNotice struct {
	Slave SlaveID
	// Remaining is the time until the master kills the tasks regardless of their budgets.
	Remaining time.Duration
	// Cancelled means that the slave was reactivated, and its remaining tasks stay.
	Cancelled bool
}
