package meros

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
)

const (
	// deployHold is how long a node that awaits admission stays unready after another instance may
	// have been connected. It outlasts a takeover or an election. It must end, because readiness also
	// gates the program's own service.
	deployHold = 30 * time.Second
	// admissionRetry is how often such a node tries again, and looks for other instances.
	admissionRetry = 5 * time.Second
)

// An admission follows a registered framework until it first subscribes or stands by. Until then its
// node is unready, so that a rolling deploy does not replace the instances that work.
type admission struct {
	mu       sync.Mutex
	admitted bool
	// awaited is true while the first answer is outstanding, or the last one was the policy's refusal.
	awaited bool
	// heldSince is when another instance may last have been connected; zero before the first run.
	heldSince time.Time
}

func (a *admission) holdsDeploy() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	recent := a.heldSince.IsZero() || time.Since(a.heldSince) < deployHold
	return a.awaited && recent
}

func (a *admission) renewHold() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.heldSince = time.Now()
}

func (a *admission) admit() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.admitted = true
	a.awaited = false
}

// recordEnd takes the result of a run, and reports whether the policy has kept the framework out
// since the node started.
func (a *admission) recordEnd(err error) (keptOut bool) {
	byPolicy := hosted.CauseOf(err) == hosted.Denied && errors.Is(err, &offer.Refusal{Reason: offer.ReasonForbidden})

	a.mu.Lock()
	defer a.mu.Unlock()
	a.awaited = byPolicy && !a.admitted
	return a.awaited
}

// watchOtherInstances renews the hold while another instance is connected, until ctx ends or the
// framework is admitted. Probes are anonymous, and so must not cause requests to the leader.
func (n *Node) watchOtherInstances(ctx context.Context, r *registration) {
	r.admission.renewHold() // the masters do not say when the last instance left

	relay := web.NewRelay(n.serviceConfig(r.name), "", nil) // it forwards nothing
	for retry.Sleep(ctx, admissionRetry) && !r.admission.isAdmitted() {
		if relay.Address(ctx) != "" {
			r.admission.renewHold()
		}
	}
}

func (a *admission) isAdmitted() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.admitted
}
