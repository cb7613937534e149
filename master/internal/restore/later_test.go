package restore

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// A backup is written as its series and its hour. Series are in the order of their restores.
func TestSuccessorsOf(t *testing.T) {
	ids := func(list []backups.Info) string {
		var words []string
		for _, info := range list {
			words = append(words, info.ID)
		}
		return strings.Join(words, " ")
	}
	for _, c := range []struct{ name, all, restored, newer, parallel string }{
		{"one series", "a1 a2 a3", "a1", "a2 a3", ""},
		{"a finished restore", "a1 a2 b3 b4", "a1", "a2 b3 b4", ""},
		{"an abandoned restore", "a1 a5 b2 b3", "a1", "a5", "b3"},
		{"the newest beside an abandoned restore", "a1 a5 b2 b3", "a5", "", "b3"},
		{"an abandoned restore of a restored cluster", "a1 b2 b6 c3 d7", "a1", "b2 b6 d7", "c3"},
		{"a former master that lingered", "a1 a3 b2 b9", "a1", "a3 b2 b9", "a3"},
		{"the abandoned restore itself", "a1 a5 b2 b3", "b2", "b3", "a5"},
	} {
		all := []backups.Info{{ID: "foreign", Series: "x", ClusterID: "other", Taken: time.Unix(1<<20, 0)}}
		var restored backups.Info
		for id := range strings.FieldsSeq(c.all) {
			info := backups.Info{ID: id, Series: id[:1], Taken: time.Unix(3600*int64(id[1]-'0'), 0)}
			all = append(all, info)
			if id == c.restored {
				restored = info
			}
		}
		newer, parallel := successorsOf(restored, all)
		require.Equal(t, c.newer, ids(newer), c.name)
		require.Equal(t, c.parallel, ids(parallel), c.name)
	}
}

// The first build with this item wrote it so.
func TestLaterSlave_Fixture(t *testing.T) {
	const stored = `{"id":"s-7","hostname":"db-host","had_volumes":true}`
	newest := savedAuthority{slaves: []laterSlave{{ID: "s-7", Hostname: "db-host"}},
		backup: &backups.Backup{Head: backups.Head{Volumes: []backups.Volume{{Slave: "s-7"}}}}}
	want := registry.ItemChange{Kind: "later-slave", Key: "s-7", Version: registry.AnyVersion, Value: []byte(stored)}
	require.Equal(t, []registry.ItemChange{want}, laterSlaveChanges(newest))
}

// The first build with restores wrote this item. Its kind and key are all that a later build reads.
func TestFormerMaster_Fixture(t *testing.T) {
	stored := registry.ItemChange{Kind: "former-master", Key: "0123abcd", Value: []byte(`"2026-12-29T21:48:00.123456789Z"`)}
	holder := items.Put(items.HolderKind, stored.Key, 0, ca.Holder{Subject: ca.Subject{ID: stored.Key, Groups: []string{access.GroupMaster}}})
	r := &restoration{state: registry.New()}
	changes := r.credentialChanges(savedAuthority{items: []*registry.Item{{Kind: holder.Kind, Key: holder.Key, Value: holder.Value}}})
	written := changes[len(changes)-1]
	require.Equal(t, [2]string{stored.Kind, stored.Key}, [2]string{written.Kind, written.Key})
	for _, value := range [][]byte{stored.Value, written.Value} {
		require.NoError(t, json.Unmarshal(value, new(time.Time)))
	}
}
