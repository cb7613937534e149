package plants

import (
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
)

// Bugs that delay the recovery from a failed slave.
var recoveryPlants = []func() *sim.Plant{waitsForClosed, launchesNeverExpire}

// waitsForClosed is a master that stops counting pings when a slave's connection closes.
func waitsForClosed() *sim.Plant {
	return &sim.Plant{Name: "waits-for-closed", Rules: "T16", Master: func(cfg *mastercore.Config) { cfg.ReconnectTimeout = 10 * time.Minute }}
}

// launchesNeverExpire is a slave that takes the ping limit for an hour.
func launchesNeverExpire() *sim.Plant {
	return fromMaster("launches-never-expire", "T15", func(_ string, e *message.Envelope) bool {
		switch m := e.Message.(type) {
		case *message.Ping:
			e.Message = &message.Ping{Connected: m.Connected, Limit: time.Hour}
		case *message.SlaveRegistered:
			e.Message = &message.SlaveRegistered{ID: m.ID, Reconcile: m.Reconcile, PingLimit: time.Hour}
		}
		return true
	})
}
