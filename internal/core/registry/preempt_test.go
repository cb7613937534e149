package registry

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Masters of the previous level skip a drain's deadline, so no master may store it before level 5.
func TestPreemptLevel(t *testing.T) {
	require.EqualValues(t, preemptLevel, Needs(OpSetPreempt))
	s, keys := New(), byte(0)
	apply := func(op Op) Result {
		keys++
		r := s.Apply(Entry{Reign: s.View().Reign(), Commands: []Command{{Key: Key{keys}, Op: op}}})[0]
		require.Nil(t, r.Err)
		return r
	}
	apply(&Open{Cluster: "c", Master: "m", Level: OldestLevel})
	id := apply(&AdmitSlave{Slave: offer.Slave{Hostname: "h", Resources: resource.Must("cpus:1")}}).Slave
	deadline := func() time.Duration {
		apply(&DrainSlave{ID: id, Drain: offer.Drain{Deadline: time.Hour}})
		r, _ := s.View().Slave(id)
		return r.Drain.Deadline
	}
	require.Zero(t, deadline())
	apply(&SetLevel{Level: preemptLevel})
	require.Equal(t, time.Hour, deadline())

	apply(&SetPreempt{Role: "web", Mode: offer.PreemptShare})
	apply(&SetRole{Role: "web", Limit: &resource.Quantities{}})
	r, ok := s.View().Role("web")
	require.True(t, ok, "the mode alone keeps the record")
	require.Equal(t, offer.PreemptShare, r.Preempt)
	apply(&SetPreempt{Role: "web"})
	_, ok = s.View().Role("web")
	require.False(t, ok)
}
