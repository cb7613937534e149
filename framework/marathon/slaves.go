package marathon

import (
	"context"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/slavefield"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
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
	r.step(marathoncore.SlavesListed{Slaves: slaves})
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

const (
	filterCheckLimit = 2 * time.Second  // for the master's answer
	filterFindingAge = 10 * time.Second // after which the master is asked again
)

// A filterFinding says whether any slave can run private apps.
type filterFinding struct {
	possible bool
	at       time.Time
}

// slavesCanFilter reports whether any slave can run a private app. Each such slave has service
// discovery on, so that decides if the master cannot be asked.
func (r *reign) slavesCanFilter(ctx context.Context) bool {
	if !r.session.ServesNames() {
		return false
	}
	if last := r.filtering.Load(); last != nil && time.Since(last.at) < filterFindingAge {
		return last.possible
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), filterCheckLimit)
	defer cancel()
	master, _ := r.session.Master()
	var answer struct{ Slaves []slaveAbilities }
	err := r.m.relay.Get(ctx, master.Address, "/slaves", &answer)

	possible := err != nil || slices.ContainsFunc(answer.Slaves, slaveAbilities.mayFilter)
	r.filtering.Store(&filterFinding{possible, time.Now()})
	return possible
}

// slaveAbilities is a part of the master's answer to GET /slaves.
type slaveAbilities struct {
	State string
	Lacks []string
}

// mayFilter is true of a slave that has yet to report to a new leader.
func (s slaveAbilities) mayFilter() bool {
	return s.State != "gone" && s.State != "unreachable" && !slices.Contains(s.Lacks, "discovery")
}
