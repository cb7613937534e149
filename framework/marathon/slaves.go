package marathon

import (
	"context"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/slavefield"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// askForSlavesAgain is the pause after a refusal, each of which the master logs.
const askForSlavesAgain = time.Minute

// watchSlavesFor begins to follow the list of slaves with the first task that is spread over zones.
func (r *reign) watchSlavesFor(tasks ...launcher.Task) {
	byZone := func(k launcher.Constraint) bool {
		of, _ := slavefield.Subject(k.Field)
		return k.Op == launcher.GroupBy && of != offer.OfHostname
	}
	for i := range tasks {
		if slices.ContainsFunc(tasks[i].Constraints, byZone) {
			r.watchSlaves()
		}
	}
}

func (r *reign) watchSlaves() {
	if r.watchesSlaves.CompareAndSwap(false, true) {
		r.session.WatchSlaves(r.handleSlaves)
	}
}

func (r *reign) handleSlaves(slaves []offer.ListedSlave, err error) {
	r.step(core.SlavesListed{Slaves: slaves})
	if err == nil {
		r.slavesRefused = false
		return
	}

	if !r.slavesRefused {
		r.slavesRefused = true
		r.m.log.Warn("failed to list the slaves; apps with GROUP_BY wait for a lost zone, and uneven ones are not reported", "err", err)
	}
	r.session.WatchSlaves(nil)
	r.session.After(askForSlavesAgain, func(context.Context, *framework.Session) error {
		r.session.WatchSlaves(r.handleSlaves)
		return nil
	})
}
