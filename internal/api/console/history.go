package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/offer/resource"
)

const (
	sampleEvery = 10 * time.Second
	historySpan = time.Hour
)

// A sample is the capacity and the use of the cluster at one moment.
type sample struct {
	at          time.Time
	total, used resource.Quantities
}

// sampleHistory holds the samples that this master took while it led, oldest first.
type sampleHistory struct {
	mu      sync.Mutex
	samples []sample
}

func (h *sampleHistory) add(s sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(slices.DeleteFunc(h.samples, func(old sample) bool { return s.at.Sub(old.at) > historySpan }), s)
}

func (h *sampleHistory) all() []sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.samples)
}

// Run samples the cluster's use until ctx ends.
func (s *Server) Run(ctx context.Context) {
	defer s.client.CloseIdleConnections()
	defer s.slaves.CloseIdleConnections()
	ticker := time.NewTicker(sampleEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			s.sample(ctx, now)
		}
	}
}

func (s *Server) sample(ctx context.Context, now time.Time) {
	s.expireSnapshot() // an unread one would keep an old view in memory
	v := s.src.View(ctx)
	s.statuses.forgetConnections(v)
	if v != nil {
		f := v.Figures()
		s.history.add(sample{now, f.Total, f.Used})
	}
}
