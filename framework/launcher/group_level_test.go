package launcher

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A leader of release 4, which has level 2, would run such a group once and without its limit.
func TestGroupArray_IsNotRelayedToAnOlderLeader(t *testing.T) {
	for g, refused := range map[*Group]bool{{Held: true}: false, {Array: &Array{Last: 1}}: true, {Limit: &Limit{Key: "k", Running: 1}}: true} {
		g.ID = "g"
		g.Tasks = []Task{{Task: offer.Task{ID: "a", Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}}}}
		var r queue.Request
		require.NoError(t, r.Prepare([]queue.Spec{{Group: g}}, &core.Config{}, new(sparse.Encoder)))
		require.Equal(t, refused, exceedsLevel(&r, 2))
		require.False(t, exceedsLevel(&r, relayLevel))
	}
}
