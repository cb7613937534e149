package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election/discovery"
)

func TestMastersThatAreAwayMayBeOfACluster(t *testing.T) {
	t.Parallel()
	master := func(name, address string, state discovery.State) discovery.Member {
		return discovery.Member{Name: name, State: state, Tags: map[string]string{discovery.TagRole: discovery.RoleMaster, discovery.TagAddress: address}}
	}
	met, away := mastersAmong([]discovery.Member{master("a", "h2:1", discovery.Alive), master("b", "h1:1", discovery.Alive), master("c", "h1:1", discovery.Failed),
		master("d", "h3:1", discovery.Failed), master("e", "h4:1", discovery.Left), {Name: "f", State: discovery.Alive, Tags: map[string]string{discovery.TagAddress: "h5:1"}}})
	require.Equal(t, []string{"h1:1", "h2:1"}, met)
	require.Equal(t, []string{"h3:1"}, away)
}
