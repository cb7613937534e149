package core

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// Waiting is a task that waits, and why.
type Waiting struct {
	Task     offer.TaskID
	Group    string
	Priority int
	Since    time.Time
	// Until is when its delay is over; zero if it waits for offers.
	Until time.Time
	// Why is one sentence without its subject, such as "needs 4 cpus; the most available on one slave was 2 (s-7)".
	Why string
	// Demand is the master's latest explanation: the place in the cluster's queue, what is lacking,
	// the planned start and the tasks that are preempted. Equal tasks may share it; do not change
	// it. It is nil until the master has sent one, and always with a master that does not plan for
	// demands.
	Demand *offer.DemandStatus
}

// An Avoided is a slave that gets no tasks that another slave could run.
type Avoided struct {
	Slave    offer.SlaveID
	Hostname string
	// Since is its first failure. At Until it gets tasks again.
	Since, Until time.Time
	// Why is one sentence, with the last failure.
	Why string
}
