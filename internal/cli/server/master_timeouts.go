package server

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master"
)

// timeoutFlags say how long a master waits for slaves and for the leading instance of a framework.
type timeoutFlags struct {
	ping, reregister, restart time.Duration
	hold, smallHold           time.Duration
	prune, pruneEphemeral     time.Duration
	missedPings               int
	takeover, silence         time.Duration
}

func (f *timeoutFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.DurationVar(&f.ping, "ping-interval", 0, "time between two pings of a slave; one that misses a ping gets no new work;\nby default 3s up to 1,000 slaves, growing to 15s at 10,000, and 15s with --mesos-compat")
	flags.IntVar(&f.missedPings, "max-missed-pings", 0, "`number` of ping intervals after which a silent or disconnected slave is unreachable; 5 by default")
	flags.DurationVar(&f.reregister, "reregister-timeout", 0, "how long a slave has to register after an election or a closed connection;\nby default the ping limit, and 10m after an election with --mesos-compat")
	flags.DurationVar(&f.restart, "restart-timeout", 0, "how long a slave that stopped cleanly has to come back; 2m by default")
	flags.DurationVar(&f.hold, "unreachable-hold", 0, "how long no slave is marked unreachable while most are silent,\nif there are five or more or none can take work; 10m by default")
	flags.DurationVar(&f.smallHold, "small-cluster-hold", 0, "how long no slave is marked unreachable while most of fewer than five are silent;\n45s by default; if negative, such a cluster never waits")
	flags.DurationVar(&f.prune, "prune-age", 0, "how long a slave stays listed once it is gone, or unreachable without volumes; 336h by default")
	flags.DurationVar(&f.pruneEphemeral, "ephemeral-prune-age", 0, "how long an unreachable ephemeral slave without reservations stays listed; 1h by default")
	flags.DurationVar(&f.takeover, "takeover-delay", 0, "how long a framework's leading instance has to reconnect before a standby takes over; 1s by default")
	flags.DurationVar(&f.silence, "takeover-silence", 0, "how long a framework's leading instance may be silent before a standby takes over; 3s by default")
}

func (f *timeoutFlags) check() error {
	for _, d := range []struct {
		name  string
		value time.Duration
	}{{"ping-interval", f.ping}, {"reregister-timeout", f.reregister}, {"restart-timeout", f.restart},
		{"unreachable-hold", f.hold}, {"takeover-delay", f.takeover}, {"takeover-silence", f.silence},
		{"prune-age", f.prune}, {"ephemeral-prune-age", f.pruneEphemeral}} {
		if d.value != 0 && d.value < 10*time.Millisecond {
			return cmdutil.BadFlag(d.name, d.value.String(), "must be at least 10ms")
		}
	}
	if f.missedPings < 0 || f.missedPings > 100_000 {
		return cmdutil.BadFlag("max-missed-pings", fmt.Sprint(f.missedPings), "must be from 1 to 100000")
	}
	return nil
}

func (f *timeoutFlags) apply(cfg *master.Config) {
	cfg.PingInterval, cfg.MaxMissedPings = f.ping, f.missedPings
	cfg.ReregisterTimeout, cfg.RestartTimeout = f.reregister, f.restart
	cfg.UnreachableHold, cfg.SmallClusterHold = f.hold, f.smallHold
	cfg.PruneAge, cfg.EphemeralPruneAge = f.prune, f.pruneEphemeral
	cfg.TakeoverDelay, cfg.TakeoverSilence = f.takeover, f.silence
}
