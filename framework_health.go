package meros

import (
	"fmt"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
)

// recoveredAfter is how long a framework must run again before its failure is over.
const recoveredAfter = 30 * time.Second

// A frameworkFailure is one that the cluster has caused. The zero value is none.
type frameworkFailure struct {
	err     error
	since   time.Time
	stopped bool // the framework's Func is not running
}

// frameworkHealth follows the runs of a registered framework.
type frameworkHealth struct {
	mu         sync.Mutex
	failure    frameworkFailure
	id         offer.FrameworkID // under which it last led
	began, led time.Time         // the first run and the first lead since the failure, or zero
}

// beginRun returns the ID to resume, if any. A stopped framework may have missed its teardown, and by
// its name alone it would return as a new one.
func (h *frameworkHealth) beginRun() offer.FrameworkID {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.failure.stopped {
		return ""
	}
	h.failure.stopped = false
	h.began = time.Now()
	return h.id
}

func (h *frameworkHealth) recordLead(id offer.FrameworkID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.id = id
	if h.led.IsZero() {
		h.led = time.Now()
	}
}

// recordFailure reports whether the framework was healthy until now.
func (h *frameworkHealth) recordFailure(err error) (first bool) {
	first = h.current().err == nil

	h.mu.Lock()
	defer h.mu.Unlock()
	if first {
		h.failure.since = time.Now()
	}
	h.failure.err = err
	h.failure.stopped = true
	h.began, h.led = time.Time{}, time.Time{}
	return first
}

func (h *frameworkHealth) current() frameworkFailure {
	h.mu.Lock()
	defer h.mu.Unlock()
	workingSince := h.began
	if hosted.CauseOf(h.failure.err) == hosted.Unreadable {
		workingSince = h.led // a standby does not read the store
	}
	if !workingSince.IsZero() && time.Since(workingSince) >= recoveredAfter {
		return frameworkFailure{}
	}
	return h.failure
}

// frameworksReady is a part of readiness. It lets a release stop its own rollout if it cannot read a
// store, or if the policy refuses a framework that the cluster has been running.
func (n *Node) frameworksReady(exists func(framework string) bool) bool {
	for _, r := range n.registrations() {
		if hosted.CauseOf(r.health.current().err) == hosted.Unreadable {
			return false
		}
		if r.admission.holdsDeploy() && exists(r.name) {
			return false
		}
	}
	return true
}

var failureAdvice = map[hosted.Cause]string{
	hosted.Denied:     "Change the policy or the limit that refuses it. The node keeps trying, and may be unready meanwhile to stop a deploy.",
	hosted.StoreFails: "Check the masters' disks and their limits on stores. The node keeps trying.",
	hosted.Unreadable: "Run the release that wrote its store, or restore a backup. The node is not ready until it has read the store or restarts.",
	hosted.Removed:    "It was torn down. Restart the nodes to start it again with an empty store, or remove it from the program.",
}

func (n *Node) frameworkProblems() (list []offer.Problem) {
	for _, r := range n.registrations() {
		if f := r.health.current(); f.err != nil {
			list = append(list, offer.Problem{Code: "framework-failed", Severity: offer.SeverityWarning, Kind: "framework", Subject: r.name,
				Since: f.since, Message: fmt.Sprintf("has failed on node %s: %.400s", n.Addr(), f.err), Advice: failureAdvice[hosted.CauseOf(f.err)]})
		}
	}
	return list
}
