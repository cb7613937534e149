package offer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestSpreadValue(t *testing.T) {
	attributes, err := offer.ParseAttributes("rack:r1;level:2.50;slots:[1-2]")
	require.NoError(t, err)
	s := &offer.Slave{Hostname: "h", Attributes: attributes}
	for want, spread := range map[string]offer.Spread{"h": {Of: offer.OfHostname}, "r1": {Attribute: "rack"}, "2.5": {Attribute: "level"},
		"[1-2]": {Attribute: "slots"}, "": {Of: offer.OfZone}} {
		got, ok := spread.Value(s)
		require.Equal(t, want, got)
		require.Equal(t, want != "", ok)
	}
}

func TestEnumText(t *testing.T) {
	var mode offer.PreemptMode
	require.NoError(t, mode.UnmarshalText([]byte("Share")))
	require.Equal(t, offer.PreemptShare, mode)
	var pull offer.PullPolicy
	require.NoError(t, pull.UnmarshalText([]byte(offer.PullIfNotPresent.String())))
	require.Equal(t, offer.PullIfNotPresent, pull)
	require.ErrorContains(t, pull.UnmarshalText([]byte("often")), "allowed: default, always, if-not-present, never")
}
