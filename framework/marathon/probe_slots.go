package marathon

import (
	"context"
	"sync"
	"time"
)

const (
	// maxActiveProbes is how many probes have a turn at the same time.
	maxActiveProbes = 512
	// After probeTurn, a probe is only waiting for its answer, and passes its turn on.
	probeTurn = 250 * time.Millisecond
)

// probeSlots admits probes in order of arrival, but regular ones before rechecks.
type probeSlots struct {
	maxOpen int

	mu                sync.Mutex
	active            int             // probes that have a turn
	open              int             // probes that have begun and not ended
	regular, rechecks []chan struct{} // the waiting probes; closing a channel admits one
}

// newProbeSlots leaves most of the process's file descriptors to other uses.
func newProbeSlots(descriptors int) *probeSlots {
	return &probeSlots{maxOpen: max(descriptors/4, maxActiveProbes)}
}

// acquire waits for a slot. It returns nil if ctx ends, after which the slots must not be used.
func (s *probeSlots) acquire(ctx context.Context, recheck bool) (release func()) {
	admitted := make(chan struct{})
	s.update(func() {
		if recheck {
			s.rechecks = append(s.rechecks, admitted)
		} else {
			s.regular = append(s.regular, admitted)
		}
	})
	select {
	case <-admitted:
	case <-ctx.Done():
		return nil
	}

	turn := time.AfterFunc(probeTurn, func() { s.update(func() { s.active-- }) })
	return func() {
		s.update(func() {
			s.open--
			if turn.Stop() {
				s.active--
			}
		})
	}
}

// update makes a change under the lock, and admits the probes that then fit.
func (s *probeSlots) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.regular = s.admit(s.regular, s.maxOpen)
	s.rechecks = s.admit(s.rechecks, s.maxOpen/2) // those that hang must not take every slot
}

func (s *probeSlots) admit(queue []chan struct{}, maxOpen int) (left []chan struct{}) {
	for len(queue) > 0 && s.active < maxActiveProbes && s.open < maxOpen {
		close(queue[0])
		queue = queue[1:]
		s.active++
		s.open++
	}
	return queue
}
