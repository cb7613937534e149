package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The labels are spelled out because slaves store them.
func TestSet_AdoptableNeedsAllLabels(t *testing.T) {
	labels := []resource.Label{{Key: "launcher.task", Value: "db"}, {Key: "meros.creation", Value: "1"}, {Key: "meros.owner", Value: "alice"}}
	set := func(v offer.ListedVolume) *Set {
		return Index(offer.VolumeList{Volumes: []offer.ListedVolume{v}}).Sets[0]
	}
	alice, own := Origin{Owner: "alice", Creation: "1"}, set(offer.ListedVolume{Labels: labels, Own: true})
	require.True(t, own.Adoptable(alice))
	require.False(t, own.Foreign(alice))
	require.True(t, own.Foreign(Origin{Owner: "bob"}))
	require.False(t, own.Adoptable(Origin{Owner: "bob", Creation: "1"}))
	require.False(t, own.Adoptable(Origin{Owner: "alice", Creation: "2"}))
	require.False(t, set(offer.ListedVolume{Labels: labels[:1], Own: true}).Adoptable(Origin{}))
	for name, v := range map[string]offer.ListedVolume{
		"an earlier framework's": {Labels: labels},
		"on a silent slave":      {Labels: labels, Own: true, Unconfirmed: true},
		"a copy":                 {Labels: append(labels, resource.Label{Key: "meros.copy-of", Value: "old"}), Own: true},
	} {
		require.False(t, set(v).Adoptable(alice), name)
	}
}
