package offercheck_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

func TestNothingFollowsATerminalState(t *testing.T) {
	for from := offer.State(0); from.Valid(); from++ {
		for to := offer.State(0); to.Valid(); to++ {
			if from.Terminal() {
				require.False(t, offercheck.CanFollow(from, to), "%s -> %s", from, to)
			}
		}
		if !from.Terminal() {
			require.True(t, offercheck.CanFollow(from, offer.GoneByOperator), "an operator may vouch for the end of %s", from)
		}
	}
	require.False(t, offercheck.CanFollow(offer.Running, offer.Staging))
	require.False(t, offercheck.CanFollow(offer.Running, offer.Dropped), "what ran was not dropped")
	require.False(t, offercheck.CanFollow(offer.Killing, offer.Running))
	require.True(t, offercheck.CanFollow(offer.Staging, offer.Finished), "updates between may have been compacted away")
	require.True(t, offercheck.CanFollow(offer.Unreachable, offer.Running), "a partition may heal")
	require.False(t, offercheck.CanFollow(offer.State(200), offer.Running))
	require.False(t, offercheck.CanFollow(offer.Running, offer.State(200)))
}
