package offer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestAResultIsGoodOrBadAsItsKindSays(t *testing.T) {
	for _, tc := range []struct {
		r    offer.CheckResult
		good bool
		text string
	}{
		{offer.CheckResult{Kind: offer.CheckCommand}, false, "no result"},
		{offer.CheckResult{Kind: offer.CheckCommand, Known: true}, true, "exit status 0"},
		{offer.CheckResult{Kind: offer.CheckCommand, Known: true, ExitCode: 3}, false, "exit status 3"},
		{offer.CheckResult{Kind: offer.CheckHTTP, Known: true, Status: 199}, false, "HTTP status 199"},
		{offer.CheckResult{Kind: offer.CheckHTTP, Known: true, Status: 200}, true, "HTTP status 200"},
		{offer.CheckResult{Kind: offer.CheckHTTP, Known: true, Status: 399}, true, "HTTP status 399"},
		{offer.CheckResult{Kind: offer.CheckHTTP, Known: true, Status: 400}, false, "HTTP status 400"},
		{offer.CheckResult{Kind: offer.CheckTCP, Known: true}, false, "no connection"},
		{offer.CheckResult{Kind: offer.CheckTCP, Known: true, Succeeded: true}, true, "connected"},
	} {
		require.Equal(t, tc.good, tc.r.Healthy(), tc.text)
		require.Equal(t, tc.text, tc.r.String())
	}
}

func TestWhatACheckDoesNotSayIsAsInMesos(t *testing.T) {
	var h offer.HealthCheck
	require.Equal(t, []time.Duration{15 * time.Second, 10 * time.Second, 20 * time.Second, 10 * time.Second},
		[]time.Duration{h.EffectiveDelay(), h.EffectiveInterval(), h.EffectiveTimeout(), h.EffectiveGrace()})
	require.Equal(t, 3, h.EffectiveFailures())
	h.Delay, h.Grace = -1, -1
	require.Zero(t, h.EffectiveDelay())
	require.Zero(t, h.EffectiveGrace())
}
