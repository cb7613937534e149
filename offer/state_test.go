package offer_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestStatesAreToldAsTheFrameworkUnderstandsThem(t *testing.T) {
	require.Equal(t, offer.Lost, offer.Unreachable.ForFramework(0))
	require.Equal(t, offer.Unreachable, offer.Unreachable.ForFramework(offer.PartitionAware))
	require.Equal(t, offer.Running, offer.Killing.ForFramework(offer.PartitionAware))
	require.Equal(t, offer.Killing, offer.Killing.ForFramework(offer.KillingState))
	require.Equal(t, offer.Finished, offer.Finished.ForFramework(0))
	for s := offer.State(0); s.Valid(); s++ {
		require.Equal(t, s, s.ForFramework(offer.PartitionAware|offer.KillingState))
	}
}

func TestStatesAndReasonsReadWhatTheyWrite(t *testing.T) {
	for s := offer.State(0); s.Valid(); s++ {
		var back offer.State
		b, err := json.Marshal(s)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(b, &back))
		require.Equal(t, s, back)
	}
	seen := map[string]offer.Reason{}
	for number := range math.MaxUint16 {
		r := offer.Reason(number)
		if undefined := strings.HasPrefix(r.String(), "REASON("); undefined {
			continue
		}
		var back offer.Reason
		b, err := json.Marshal(r)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(b, &back))
		require.Equal(t, r, back)
		_, twice := seen[r.String()]
		require.False(t, twice, r.String())
		seen[r.String()] = r
	}
	require.Contains(t, seen, "REASON_SLAVE_DRAINING", "the last of Mesos' reasons")
	require.Contains(t, seen, "REASON_ON_HOLD", "one of ours")
	require.Error(t, new(offer.State).UnmarshalText([]byte("TASK_DREAMING")))
	require.Error(t, new(offer.Reason).UnmarshalText([]byte("REASON_WHIM")))
}

func TestStatus_Fate(t *testing.T) {
	got := map[offer.State][]offer.State{}
	for s := offer.State(0); s.Valid(); s++ {
		fate := offer.Status{State: s}.Fate()
		got[fate] = append(got[fate], s)
	}
	require.Equal(t, map[offer.State][]offer.State{
		offer.Running:  {offer.Starting, offer.Running, offer.Staging, offer.Killing},
		offer.Finished: {offer.Finished},
		offer.Failed:   {offer.Failed, offer.Killed},
		offer.Dropped:  {offer.Error, offer.Dropped},
		offer.Unknown:  {offer.Lost, offer.Unreachable, offer.Gone, offer.GoneByOperator, offer.Unknown},
	}, got)
	require.Equal(t, offer.Unknown, offer.Status{State: offer.Error, Reason: offer.ReasonDuplicateID}.Fate())
}
