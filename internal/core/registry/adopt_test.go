package registry

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// Older masters refuse every change of a principal, so no master may apply one below AdoptLevel.
func TestAdoptLevel(t *testing.T) {
	s, keys := New(), byte(0)
	apply := func(op Op) Result {
		keys++
		return s.Apply(Entry{Reign: s.View().Reign(), Commands: []Command{{Key: Key{keys}, Op: op}}})[0]
	}
	apply(&Open{Cluster: "c", Master: "m", Level: AdoptLevel - 1})
	id := apply(&AdmitFramework{Framework: offer.Framework{Name: "jobs"}}).Framework
	becomes := func(principal string) bool {
		return apply(&UpdateFramework{offer.Framework{ID: id, Name: "jobs", Principal: principal}}).Err == nil
	}
	require.False(t, becomes("node"))
	apply(&SetLevel{Level: AdoptLevel})
	require.True(t, becomes("node"))
	require.False(t, becomes("other"))
	require.False(t, becomes(""))
}
