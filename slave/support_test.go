package slave

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestHostSupport_EmbeddedSlaveTakesNoJobsOfSbatch(t *testing.T) {
	support := Config{}.hostSupport(nil)
	require.Equal(t, offer.AbilitySlurm, support.Missing(offer.Needs{Abilities: offer.AbilitySlurm}))
}
