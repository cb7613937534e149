package core

import "time"

// Probe runs one check against an instance. Probed answers it.
type Probe struct {
	Instance string
	Check    int // index of the health check, or Readiness
	Host     string
	IP       string // the slave's advertised IP, if it has one, for a Host that does not resolve
	Port     int
	Protocol string // spec.HTTP, spec.HTTPS or spec.TCP
	Path     string
	Timeout  time.Duration
	// SlaveAddress is the host and port of the slave itself. It is empty for a readiness check, and
	// if it is unknown.
	SlaveAddress string
	// Recheck marks an extra probe after a failed health check. Other probes should go first. It may
	// still be in flight when the check's next regular probe is sent.
	Recheck bool `json:",omitzero"`
}

// Probed is the result of a Probe.
type Probed struct {
	Instance string
	Check    int // as in the Probe
	OK       bool
	Status   int    // of HTTP
	Type     string // of the answer's content
	Body     string
	Cause    string // why the probe failed
	// Unreached means that neither the instance nor its slave could be reached. The failure of a
	// health check then does not count.
	Unreached bool
	Recheck   bool // filled in from the Probe
}

// Readied is the last result of a readiness check.
type Readied struct {
	Name         string        `json:"name"`
	TaskID       string        `json:"taskId"`
	Ready        bool          `json:"ready"`
	LastResponse *ReadyMessage `json:"lastResponse,omitempty"`
}

// ReadyMessage is an answer to a readiness check.
type ReadyMessage struct {
	Status      int    `json:"status"`
	ContentType string `json:"contentType"`
	Body        string `json:"body"`
}
