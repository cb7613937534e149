package offer

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNothingFollowsATerminalState(t *testing.T) {
	for from := State(0); from < states; from++ {
		for to := State(0); to < states; to++ {
			if from.Terminal() {
				require.False(t, CanFollow(from, to), "%s -> %s", from, to)
			}
		}
		if !from.Terminal() {
			require.True(t, CanFollow(from, GoneByOperator), "an operator may vouch for the end of %s", from)
		}
	}
	require.False(t, CanFollow(Running, Staging))
	require.False(t, CanFollow(Running, Dropped), "what ran was not dropped")
	require.False(t, CanFollow(Killing, Running))
	require.True(t, CanFollow(Staging, Finished), "updates between may have been compacted away")
	require.True(t, CanFollow(Unreachable, Running), "a partition may heal")
	require.False(t, CanFollow(State(200), Running))
	require.False(t, CanFollow(Running, State(200)))
}

func TestStatesAreToldAsTheFrameworkUnderstandsThem(t *testing.T) {
	require.Equal(t, Lost, Unreachable.ForFramework(0))
	require.Equal(t, Unreachable, Unreachable.ForFramework(PartitionAware))
	require.Equal(t, Running, Killing.ForFramework(PartitionAware))
	require.Equal(t, Killing, Killing.ForFramework(KillingState))
	require.Equal(t, Finished, Finished.ForFramework(0))
	for s := State(0); s < states; s++ {
		require.Equal(t, s, s.ForFramework(PartitionAware|KillingState))
	}
}

func TestStatesAndReasonsReadWhatTheyWrite(t *testing.T) {
	for s := State(0); s < states; s++ {
		var back State
		b, err := json.Marshal(s)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(b, &back))
		require.Equal(t, s, back)
	}
	seen := map[string]Reason{}
	for r := Reason(0); r < endReasons; r++ {
		if r >= mesosReasons && r < ReasonWrongCluster {
			continue
		}
		var back Reason
		b, err := json.Marshal(r)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(b, &back))
		require.Equal(t, r, back)
		_, twice := seen[r.String()]
		require.False(t, twice, r.String())
		seen[r.String()] = r
	}
	require.Error(t, new(State).UnmarshalText([]byte("TASK_DREAMING")))
	require.Error(t, new(Reason).UnmarshalText([]byte("REASON_WHIM")))
}
