package slavecore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// Config configures a Core. Durations and limits that are zero get their defaults.
type Config struct {
	// Slave describes the machine. Its ID is ignored: the journal knows it, or the master assigns
	// it.
	Slave offer.Slave
	// Program is what the slave runs functions with; nil if that is not known.
	Program *message.Program
	// BootID names the boot of the machine. After another one no process of an earlier run lives
	// (S2).
	BootID string
	// Seed feeds identifiers and jitter. It must differ from run to run, as Nonce must: together
	// they keep UUIDs from repeating.
	Seed uint64
	// Nonce makes the attempts of one first registration recognisable. Random, drawn anew by each
	// run.
	Nonce offer.UUID
	// JournalLost says that the Registered record comes from a backup. The slave may have run tasks
	// that it no longer knows.
	JournalLost bool
	// ServesNames says that the shell answers DNS and balances connections, and so wants endpoints.
	ServesNames bool
	// LooksUpServices says that the shell wants endpoints even without ServesNames, for those who dial.
	LooksUpServices bool
	// KeepsHistory says that the shell records ended tasks and answers the leader's questions about
	// them. Only then does the core emit Ended.
	KeepsHistory bool
	// LendHistory is how long the slave watches its tasks before it lends what they leave unused. Zero
	// means that it does not lend.
	LendHistory time.Duration

	// RetryMin is the first delay before an unacknowledged update is sent again; it doubles each
	// time. Defaults to 10 s.
	RetryMin time.Duration
	// RetryMax caps it. Defaults to 10 min.
	RetryMax time.Duration
	// RegisterBackoff is the shortest time between two attempts to register on one connection; it
	// doubles. Defaults to 1 s.
	RegisterBackoff time.Duration
	// RegisterBackoffMax caps it. Defaults to 1 min.
	RegisterBackoffMax time.Duration
	// RegisterAttempts is how many unanswered attempts close a connection. Defaults to 5.
	RegisterAttempts int
	// PingTimeout is how long the master may be silent before the connection is dropped. Defaults
	// to the ping limit that the master names, or else to 75 s.
	PingTimeout time.Duration
	// ExecutorRegistrationTimeout is how long a new executor has to subscribe, from the start of its
	// process. Defaults to 1 min.
	ExecutorRegistrationTimeout time.Duration
	// ExecutorReregistrationTimeout is how long executors have to reconnect after the slave
	// restarts. Defaults to 2 s.
	ExecutorReregistrationTimeout time.Duration
	// ExecutorRecoveryTimeout is how long an executor may be away from a slave that runs. Defaults
	// to 15 min.
	ExecutorRecoveryTimeout time.Duration
	// ExecutorShutdownGrace is what executors without a grace of their own get. Defaults to 5 s.
	ExecutorShutdownGrace time.Duration
	// StopTimeout is how long a slave that leaves or is shut down waits for its tasks to end. A
	// leaving slave also waits for the disk within it. Defaults to 1 min.
	StopTimeout time.Duration

	// MaxTasks bounds the slave's live tasks. A master accepts at most twice the default in a
	// re-registration. Defaults to 25,000.
	MaxTasks int
	// MaxDescribed bounds the size of the tasks and executors in a re-registration, as
	// offercheck.SizeOfTask counts it. If a master refused it, the slave and its tasks would be lost.
	// Defaults to 64 MiB, half of a master's limit.
	MaxDescribed int
	// MaxUpdates bounds the updates that wait in one task's stream. Defaults to 1,000.
	MaxUpdates int
	// MaxUpdateBytes bounds message and data of one executor's update. Defaults to 64 KiB.
	MaxUpdateBytes int
	// MaxMessageBytes is the size of the token bucket for executors' messages to their frameworks.
	// One executor may use a quarter. It refills in 16 s, and messages beyond it are dropped.
	// Defaults to 16 MiB.
	MaxMessageBytes int
	// MaxOperations bounds the operations whose outcome is not acknowledged. Defaults to 10,000.
	MaxOperations int
	// MaxHeld bounds the messages that wait for a new reign to be on disk. Defaults to 65,536.
	MaxHeld int
	// MaxAnswers is how often an update about an unknown or refused task is sent. Defaults to 8.
	MaxAnswers int
	// MaxProbes bounds the probes in flight, of checks and health checks together. Defaults to 64.
	MaxProbes int
	// PartBytes is the estimated size at which a re-registration is cut into parts. Defaults to 1
	// MiB.
	PartBytes int
}

func setDefault[T int | time.Duration](v *T, def T) {
	if *v == 0 {
		*v = def
	}
}

func (c Config) withDefaults() Config {
	setDefault(&c.RetryMin, 10*time.Second)
	setDefault(&c.RetryMax, 10*time.Minute)
	setDefault(&c.RegisterBackoff, time.Second)
	setDefault(&c.RegisterBackoffMax, time.Minute)
	setDefault(&c.RegisterAttempts, 5)
	setDefault(&c.PingTimeout, 75*time.Second)
	setDefault(&c.ExecutorRegistrationTimeout, time.Minute)
	setDefault(&c.ExecutorReregistrationTimeout, 2*time.Second)
	setDefault(&c.ExecutorRecoveryTimeout, 15*time.Minute)
	setDefault(&c.ExecutorShutdownGrace, 5*time.Second)
	setDefault(&c.StopTimeout, time.Minute)
	setDefault(&c.MaxTasks, 25_000)
	setDefault(&c.MaxDescribed, 64<<20)
	setDefault(&c.MaxUpdates, 1000)
	setDefault(&c.MaxUpdateBytes, message.MaxUpdateBytes)
	setDefault(&c.MaxMessageBytes, 16<<20)
	setDefault(&c.MaxOperations, 10_000)
	setDefault(&c.MaxHeld, 1<<16)
	setDefault(&c.MaxAnswers, 8)
	setDefault(&c.MaxProbes, 64)
	setDefault(&c.PartBytes, 1<<20)
	// Callers use math.MaxInt for "no limit", and these are multiplied.
	c.MaxTasks, c.MaxProbes = min(c.MaxTasks, 1<<29), min(c.MaxProbes, 1<<29)
	return c
}

func (c Config) validate() error {
	durations := []struct {
		name string
		d    time.Duration
	}{{"RetryMin", c.RetryMin}, {"RetryMax", c.RetryMax}, {"RegisterBackoff", c.RegisterBackoff}, {"RegisterBackoffMax", c.RegisterBackoffMax},
		{"PingTimeout", c.PingTimeout}, {"ExecutorRegistrationTimeout", c.ExecutorRegistrationTimeout},
		{"ExecutorReregistrationTimeout", c.ExecutorReregistrationTimeout}, {"ExecutorRecoveryTimeout", c.ExecutorRecoveryTimeout},
		{"ExecutorShutdownGrace", c.ExecutorShutdownGrace}, {"StopTimeout", c.StopTimeout}}
	for _, f := range durations {
		if f.d < 0 {
			return fmt.Errorf("slave: config: %s is %v (allowed: more than zero)", f.name, f.d)
		}
	}
	limits := []struct {
		name string
		n    int
	}{{"RegisterAttempts", c.RegisterAttempts}, {"MaxTasks", c.MaxTasks}, {"MaxDescribed", c.MaxDescribed}, {"MaxUpdates", c.MaxUpdates}, {"MaxUpdateBytes", c.MaxUpdateBytes},
		{"MaxMessageBytes", c.MaxMessageBytes}, {"MaxOperations", c.MaxOperations}, {"MaxHeld", c.MaxHeld}, {"MaxAnswers", c.MaxAnswers},
		{"MaxProbes", c.MaxProbes}, {"PartBytes", c.PartBytes}}
	for _, f := range limits {
		if f.n < 0 {
			return fmt.Errorf("slave: config: %s is %d (allowed: more than zero)", f.name, f.n)
		}
	}
	if c.RetryMax < c.RetryMin {
		return fmt.Errorf("slave: config: RetryMax is %v (allowed: at least RetryMin, %v)", c.RetryMax, c.RetryMin)
	}
	return nil
}
