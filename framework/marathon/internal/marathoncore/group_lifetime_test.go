package marathoncore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
)

// In the fixture, /g/x was defined with the dependency ../y when that meant /y, and /old has lost its
// last app.
func TestLoad_GroupsFixture(t *testing.T) {
	w := loadFixture(t, "store-groups.json")
	require.NotNil(t, w.c.Group("/old", 0, false))
	require.Nil(t, w.c.group(nil, "/old"), "it counts in no share")

	started := w.request(marathontypes.Request{Do: marathontypes.PutAll, Body: []byte(`[{"id":"/g/x/a","cmd":"serve"},{"id":"/y/b","cmd":"serve"}]`)})
	require.Equal(t, "answer: done\nlaunch y_b1\n", started)
}

func TestEmptiedGroup_NeedsNoRightAndExpires(t *testing.T) {
	const kept = 5
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxVersions: kept})
	w.begin()
	for n := range 10 * kept {
		id := fmt.Sprintf("/ci/build-%d/app", n)
		onlyTheApp := func(claim marathontypes.Claim) *spec.Error {
			require.Equal(t, id, claim.ID)
			return nil
		}
		w.request(marathontypes.Request{Do: marathontypes.Put, ID: id, Body: []byte(`{"cmd":"serve","instances":0}`), Authorize: onlyTheApp})
		w.request(marathontypes.Request{Do: marathontypes.Delete, ID: id, Force: true, Authorize: onlyTheApp})
		require.NotNil(t, w.c.Group(appid.Parent(id), 0, false))
	}
	require.LessOrEqual(t, w.c.groups.Len(), kept)
}
