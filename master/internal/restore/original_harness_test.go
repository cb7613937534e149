package restore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/internal/secrets"
	"github.com/meros-project/meros/master/internal/snapshots"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// An unflushedDir keeps the tests quick on a busy disk.
type unflushedDir struct{ filestore.Dir }

func (d unflushedDir) Put(_ context.Context, key string, _ int64, r io.Reader) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	path := filepath.Join(d.String(), key)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}

// A lostCluster writes backups, and restores them with its env, opts and target.
type lostCluster struct {
	t        *testing.T
	state    *registry.State
	identity *ca.Identity // nil without the built-in CA
	place    unflushedDir
	next     backups.Info
	head     backups.Head

	env    Env
	opts   Options
	target Target
	seeded *registry.View // by the last restore; nil if that failed
}

// withLostCluster runs a test on a fake clock.
func withLostCluster(t *testing.T, test func(*testing.T, *lostCluster)) {
	synctest.Test(t, func(t *testing.T) {
		key, err := backups.NewKey()
		require.NoError(t, err)
		c := &lostCluster{t: t, state: registry.New(), place: unflushedDir{filestore.Dir(t.TempDir())},
			next: backups.Info{Series: backups.NewName(time.Now()), Cluster: "prod", ClusterID: "prod-1"},
			head: backups.Head{Masters: []backups.Master{{Address: "m1:5050"}}},
			opts: Options{Key: key}}
		c.env = Env{ClusterName: "prod", Advertise: "m1:5050", Place: c.place, Log: slog.New(slog.DiscardHandler), CopyID: "copy-1",
			InitialPolicy: []registry.ItemChange{items.Put(items.PolicyKind, items.PolicyKey, 0, "initial")}}
		c.target.Seed = func(_ context.Context, _ uint64, snapshot election.Snapshot) error {
			c.seeded = viewOfSnapshot(t, snapshot)
			return nil
		}
		c.commit(&registry.Open{Cluster: "prod-1", Level: registry.NewestLevel})
		test(t, c)
	})
}

func viewOfSnapshot(t *testing.T, snapshot election.Snapshot) *registry.View {
	var b bytes.Buffer
	_, err := snapshot.WriteTo(&b)
	require.NoError(t, err)
	state, err := snapshots.Read(&b, registry.NewestLevel, nil)
	require.NoError(t, err)
	return state.View()
}

func (c *lostCluster) commit(op registry.Op) {
	entry := registry.Entry{Reign: c.state.View().Reign(), Commands: []registry.Command{{Key: duty.RandomKey(), Op: op}}}
	require.Nil(c.t, c.state.Apply(entry)[0].Err)
}

// put with a nil value deletes the item.
func (c *lostCluster) put(kind, key string, value any) {
	change := items.Put(kind, key, registry.AnyVersion, value)
	if value == nil {
		change.Value = nil
	}
	require.NoError(c.t, c.state.PutItems(change))
}

// table returns the items as the cluster's leader sees them now.
func (c *lostCluster) table() items.Table {
	feed := new(items.Feed)
	feed.Publish(c.state.Items())
	return items.Table{Feed: feed, Change: func(_ context.Context, changes ...registry.ItemChange) error {
		defer func() { feed.Publish(c.state.Items()) }()
		return c.state.PutItems(changes...)
	}}
}

// foundCA returns the record of the first master.
func (c *lostCluster) foundCA() ca.Holder {
	dir := c.t.TempDir()
	founder := ca.Subject{Principal: "boss", Groups: []string{"master", "framework"}, Hosts: []string{"m1"}, Lifetime: 100 * time.Hour}
	state, err := ca.Found(dir, founder, "m1:5050", nil)
	require.NoError(c.t, err)
	c.identity, err = ca.Open(dir, nil)
	require.NoError(c.t, err)
	h := c.identity.Seed().Founder
	c.put(items.HolderKind, h.ID, h)
	c.setAuthority(state)
	c.head.Seal = c.identity.Seal()
	c.opts.CredentialsDir = filepath.Join(c.t.TempDir(), "pki")
	return h
}

func (c *lostCluster) setAuthority(state ca.State) {
	require.NoError(c.t, c.identity.Adopt(state))
	c.put(items.AuthorityKind, "", state)
	c.head.Authority = items.Put("", "", 0, state).Value
}

func (c *lostCluster) revoke(_ context.Context, h ca.Holder, _ string) error {
	state, _ := c.identity.State()
	state, err := state.Revoke(h, time.Now())
	c.setAuthority(state)
	return err
}

func (c *lostCluster) setSecret(name string) {
	store := secrets.New(secrets.Env{Identity: c.identity, Items: c.table()})
	_, err := store.Set(c.t.Context(), name, offer.Secret("value"))
	require.NoError(c.t, err)
}

// addFramework gives each key of its store the value {}.
func (c *lostCluster) addFramework(f offer.Framework, keys ...string) (id offer.FrameworkID) {
	c.commit(&registry.AdmitFramework{Framework: f})
	for record := range c.state.View().Frameworks() {
		id = record.Framework.ID
	}
	for _, key := range keys {
		require.NoError(c.t, changeSavedStore(c.state, id, []keyvalue.Change{{Key: key, Value: []byte("{}")}}))
	}
	return id
}

// backUp takes an hour. Each content becomes a file of a job.
func (c *lostCluster) backUp(contents ...string) backups.Info {
	time.Sleep(time.Hour)
	view, ctx := c.state.View(), c.t.Context()
	c.next.Index++
	c.next.Reign, c.next.Taken = view.Reign(), time.Now().UTC()
	c.head.NextSlave, c.head.NextFramework = view.Header().NextSlave, view.Header().NextFramework
	recipients, err := backups.ParseRecipients(c.opts.Key.Public())
	require.NoError(c.t, err)

	w := backups.NewWriter(c.place, recipients, []byte("salt"), c.next)
	require.NoError(c.t, w.WriteState(ctx, snapshots.Of(view)))
	for i, content := range contents {
		size := int64(len(content))
		open := func() (io.ReadCloser, int64, error) { return io.NopCloser(strings.NewReader(content)), size, nil }
		require.NoError(c.t, w.AddFiles(ctx, nil, backups.File{Key: fmt.Sprintf("%016x/%064x", 1, i), Size: size, Open: open}))
	}
	info, err := w.Finish(ctx, c.head)
	require.NoError(c.t, err)
	return info
}

func (c *lostCluster) restore() (Result, error) {
	c.seeded = nil
	return FromBackup(c.t.Context(), c.env, c.opts, c.target)
}

// requireRestored takes a text of each warning.
func (c *lostCluster) requireRestored(warnings ...string) Result {
	c.t.Helper()
	result, err := c.restore()
	require.NoError(c.t, err)
	require.Len(c.t, result.Warnings, len(warnings))
	for i, text := range warnings {
		require.Contains(c.t, result.Warnings[i], text)
	}
	return result
}

func (c *lostCluster) requireRefused(why string) {
	c.t.Helper()
	_, err := c.restore()
	require.ErrorContains(c.t, err, why)
	require.Nil(c.t, c.seeded)
}

func itemKeys(table *registry.Items, kind string) (keys []string) {
	for it := range table.OfKind(kind) {
		keys = append(keys, it.Key)
	}
	return keys
}

func storeKeys(t *testing.T, view *registry.View, id offer.FrameworkID) (keys []string) {
	require.NoError(t, view.ScanStore(id, func(e keyvalue.Entry) bool {
		keys = append(keys, e.Key)
		return true
	}))
	return keys
}

func objectKeys(t *testing.T, store filestore.Store, prefix string) (keys []string) {
	require.NoError(t, store.List(t.Context(), prefix, func(key string, _ int64) { keys = append(keys, key) }))
	return keys
}
