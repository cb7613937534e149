package master_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// An allocator with only the methods of allocator.Allocator runs tasks on plain offers, and cannot preempt.
func TestNewAllocatorWithoutPlanning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		made := 0
		a := newArena(t, master.Config{NewAllocator: func(cfg allocator.Config) allocator.Allocator {
			made++
			return struct{ allocator.Allocator }{allocator.New(cfg)}
		}})
		require.Equal(t, 1, made)
		requireReason(t, offer.ReasonUnsupported, a.m.SetPreempt(t.Context(), "web", offer.PreemptShare))
		a.unharmed()
	})
}

func TestSetPreempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArena(t, master.Config{})
		require.NoError(t, a.m.SetPreempt(t.Context(), "web", offer.PreemptShare))
		requireReason(t, offer.ReasonInvalidField, a.m.SetPreempt(t.Context(), "web", 7))
		requireReason(t, offer.ReasonInvalidField, a.m.SetPreempt(t.Context(), "a//b", offer.PreemptShare))
		a.unharmed()
	})
}

type byShare struct{}

func (byShare) Rank(c allocator.Contender) float64 { return c.Share }

func TestConfigRefusesRecorderWithOrder(t *testing.T) {
	_, err := master.New(master.Config{Election: election.Standalone(), Listen: masterAddress, Recorder: master.Recorder{Dir: t.TempDir()},
		Allocation: allocator.Config{Order: byShare{}}})
	require.ErrorContains(t, err, "Allocation.Order")
}
