package work

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
)

func TestVolumeList_FindsTheNamesOfStatus(t *testing.T) {
	t.Parallel()
	ofApp := func(id, app string) *volumeapi.Volume {
		return &volumeapi.Volume{ID: id, Owner: app, Set: &marathonapi.Volumes{}}
	}
	const object = "cache~sessions~main~1.0"
	inv := &volumeList{}
	inv.Volumes = []*volumeapi.Volume{ofApp("shop_db.0", "/shop/db"), ofApp("db2.0", "/db2"), ofApp("a_q.0", "/a/q"), ofApp("b_q.0", "/b/q"), {ID: object}}
	for name, want := range map[string]struct{ id, matched string }{
		"DB":             {"shop_db.0", "/shop/db"}, // an abbreviation, which deletes nothing without a terminal
		"app:db":         {"shop_db.0", "/shop/db"},
		"shop/db":        {"shop_db.0", "shop/db"},
		"sessions":       {object, "cache/sessions"},
		"cache/sessions": {object, "cache/sessions"},
	} {
		v, matched, err := inv.find(name, false)
		require.NoError(t, err, name)
		require.Equal(t, want.id, v.ID, name)
		require.Equal(t, want.matched, matched, name)
	}
	for _, name := range []string{"q", "/db", "job:db", "/cache/sessions"} {
		_, _, err := inv.find(name, false)
		require.Error(t, err, name)
	}

	inv.cmd = newVolumeSave()
	inv.cmd.SetIn(strings.NewReader(""))
	find := func(name string) string {
		v, _, err := inv.find(name, false)
		require.NoError(t, err, name)
		return v.ID
	}
	require.Equal(t, "shop_db.0", find("db"), "a short name wins over a prefix")
	_, _, err := inv.find("shop_d", false)
	require.ErrorContains(t, err, "no such volume")
	inv.Volumes = append(inv.Volumes, ofApp("cache_sessions.0", "/cache/sessions"))
	require.Equal(t, "cache_sessions.0", find("cache/sessions"), "an app wins over an object")
	require.Equal(t, object, find("object:cache/sessions"))
}
