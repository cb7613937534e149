package launchercore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// The order of the roles decides which is served first, so a seed would not reproduce a run if it varied.
func TestReviewWipes_JoinsRolesAgainInAFixedOrder(t *testing.T) {
	c, err := New(core.Config{Roles: []string{"own"}})
	require.NoError(t, err)
	want := []string{"own"}
	for i := range 20 {
		left := fmt.Sprintf("left-%02d", i)
		c.wipes[offer.TaskID(left)] = &wipe{role: left, dormant: true}
		want = append(want, left)
	}

	c.reviewWipes(&inventory.List{}, true)

	var joined []string
	for _, r := range c.order {
		joined = append(joined, r.name)
	}
	require.Equal(t, want, joined)
}
