package offer

import (
	"time"
)

// CheckKind says how a Check looks at its task. The numbers are those of Mesos' CheckInfo.Type.
type CheckKind uint8

// The kinds of checks.
const (
	CheckCommand CheckKind = 1 // a program that runs in the task's container; its exit status is the result
	CheckHTTP    CheckKind = 2 // a GET to the task's machine; the status of the answer is the result
	CheckTCP     CheckKind = 3 // a connection to the task's machine, which is closed again at once
)

// String returns Mesos' name.
func (k CheckKind) String() string {
	switch k {
	case CheckCommand:
		return "COMMAND"
	case CheckHTTP:
		return "HTTP"
	case CheckTCP:
		return "TCP"
	}
	return "CHECK(" + itoa(int(k)) + ")"
}

// The defaults of checks, which are those of Mesos.
const (
	DefaultCheckDelay    = 15 * time.Second
	DefaultCheckInterval = 10 * time.Second
	DefaultCheckTimeout  = 20 * time.Second
	DefaultHealthGrace   = 10 * time.Second
	DefaultFailures      = 3
)

// The limits of checks.
const (
	MinCheckInterval = 100 * time.Millisecond
	MinCheckTimeout  = 10 * time.Millisecond
	MaxCheckTimeout  = 5 * time.Minute
	MaxCheckTime     = 24 * time.Hour // of a delay, an interval and a grace period
	MaxCheckPath     = 4096           // bytes
	MaxCheckCommand  = 64 << 10       // bytes of a command with its arguments and environment
	MaxFailures      = 1_000_000
)

// A Check probes a running task periodically and reports the results in the task's statuses. It
// never kills the task. Mesos: CheckInfo.
//
// The slave runs the checks of tasks that have their own container: commands, functions, and members
// of groups under the built-in executor. A custom executor runs its tasks' checks itself.
type Check struct {
	Kind CheckKind
	// Command runs in the task's container and sandbox, as the task's user. Its environment is added
	// to the task's, and its User and URIs are ignored. Only for command checks.
	Command *Command
	// Port is where the task listens, at 127.0.0.1 of its network. Of HTTP and TCP checks only.
	Port uint16
	// Path is what an HTTP check asks for, with its query if it has one. Defaults to "/".
	Path string
	// Scheme of an HTTP check is "http" or "https"; the certificate is not verified. Defaults to
	// "http".
	Scheme string

	Delay    time.Duration // from the task's start to the first probe; zero means DefaultCheckDelay, negative none
	Interval time.Duration // from the end of a probe to the next; zero means DefaultCheckInterval
	Timeout  time.Duration // of one probe; zero means DefaultCheckTimeout
}

// A HealthCheck is a Check that makes the slave kill the task, by its KillPolicy, after too many
// failures. A probe passes if the command exits with 0, the HTTP status is 200 to 399 (redirects are
// not followed), or the connection opens. Mesos: HealthCheck.
type HealthCheck struct {
	Check
	// Grace is the time after the task's start, including Delay, in which failures do not count. The
	// first success ends it, and a slave restart renews it. Zero means DefaultHealthGrace, negative
	// none.
	Grace time.Duration
	// Failures is how many in a row kill the task. Zero means DefaultFailures.
	Failures int
}

func within(d, def time.Duration) time.Duration {
	switch {
	case d == 0:
		return def
	case d < 0:
		return 0
	}
	return d
}

// EffectiveDelay returns the time from the task's start to the first probe.
func (c *Check) EffectiveDelay() time.Duration { return within(c.Delay, DefaultCheckDelay) }

// EffectiveInterval returns the time between two probes.
func (c *Check) EffectiveInterval() time.Duration { return within(c.Interval, DefaultCheckInterval) }

// EffectiveTimeout returns the timeout of one probe.
func (c *Check) EffectiveTimeout() time.Duration { return within(c.Timeout, DefaultCheckTimeout) }

// EffectiveGrace returns the time in which failures do not count.
func (h *HealthCheck) EffectiveGrace() time.Duration { return within(h.Grace, DefaultHealthGrace) }

// EffectiveFailures returns how many failures in a row kill the task.
func (h *HealthCheck) EffectiveFailures() int {
	if h.Failures == 0 {
		return DefaultFailures
	}
	return h.Failures
}

// A CheckResult is the latest result of a Check. Mesos: CheckStatusInfo.
type CheckResult struct {
	Kind CheckKind
	// Known is false before the first probe has ended, and when the last one timed out or got no
	// answer.
	Known     bool
	ExitCode  int  // of a command
	Status    int  // of an HTTP answer
	Succeeded bool // there was a connection
}

// Healthy reports whether the result passes a HealthCheck.
func (r CheckResult) Healthy() bool {
	switch {
	case !r.Known:
		return false
	case r.Kind == CheckCommand:
		return r.ExitCode == 0
	case r.Kind == CheckHTTP:
		return r.Status >= 200 && r.Status <= 399
	}
	return r.Kind == CheckTCP && r.Succeeded
}

// String describes the result, as in "HTTP status 200".
func (r CheckResult) String() string {
	switch {
	case !r.Known:
		return "no result"
	case r.Kind == CheckCommand:
		return "exit status " + itoa(r.ExitCode)
	case r.Kind == CheckHTTP:
		return "HTTP status " + itoa(r.Status)
	case r.Succeeded:
		return "connected"
	}
	return "no connection"
}
