package job

// An Update changes a job that has not started, or the attempts to come. What is nil stays as it is.
type Update struct {
	Priority *int `json:"priority,omitempty"`
	// Timeout is the time limit of each attempt. Zero removes it.
	Timeout *Duration `json:"timeout,omitempty"`
}

// A Warning is an offer.TimeWarning in the HTTP API: a Unix signal some time before the timeout.
type Warning struct {
	Signal int      `json:"signal"`
	All    bool     `json:"all,omitempty"`
	Before Duration `json:"before"`
}

// A Reason is a code for why a job waits or has not succeeded. Later releases may add more.
type Reason string

// The reasons of a job that has not ended.
const (
	ReasonHeld       Reason = "held"
	ReasonStartTime  Reason = "start_time"
	ReasonBackoff    Reason = "backoff"
	ReasonPaused     Reason = "paused"     // its name, or the launcher
	ReasonLimit      Reason = "limit"      // of its key or its array
	ReasonResources  Reason = "resources"  // it waits for room
	ReasonInfeasible Reason = "infeasible" // it would not fit the empty cluster, or its role's quota
	ReasonRequeued   Reason = "requeued"   // its attempt is being killed, and another follows
	ReasonWait       Reason = "wait"       // its function sleeps, or waits for a named signal
	ReasonParked     Reason = "parked"     // the deployed code cannot continue it
	ReasonNoWorker   Reason = "no_worker"  // no slave's program has its function
)

// The reasons of a job that has ended or not.
const (
	ReasonDependency Reason = "dependency" // it waits for one, or one has not ended as it had to
	ReasonChildren   Reason = "children"   // it waits for them, or members of its array have not succeeded
	ReasonCancelled  Reason = "cancelled"  // also while it is being killed
)

// The reasons of a job that has failed.
const (
	ReasonExit        Reason = "exit" // with a status other than 0, or a function's error
	ReasonSignal      Reason = "signal"
	ReasonTimeLimit   Reason = "time_limit"
	ReasonOutOfMemory Reason = "out_of_memory"
	ReasonDiskLimit   Reason = "disk_limit"
	ReasonUnhealthy   Reason = "unhealthy"
	ReasonLost        Reason = "lost" // with its slave, or killed by the cluster, and not retried
	ReasonStartFailed Reason = "start_failed"
	ReasonDirectory   Reason = "directory" // its working directory could not be entered
	ReasonOutput      Reason = "output"    // an output file could not be opened, or outputs or logs could not be stored
)
