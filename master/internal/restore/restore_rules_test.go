package restore

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/internal/storage/snapshotfile"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/internal/secrets"
	"github.com/meros-project/meros/master/internal/snapshots"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/hold"
)

func (c *lostCluster) restoredIdentity() *ca.Identity {
	id, err := ca.Open(c.opts.CredentialsDir, nil)
	require.NoError(c.t, err)
	return id
}

func (c *lostCluster) damage(key string) {
	require.NoError(c.t, os.Truncate(filepath.Join(c.place.String(), key), 10))
}

func TestFromBackup_UndoesNoLaterRevocation(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		former, stolen := c.foundCA(), ca.Holder{Subject: ca.Subject{ID: "stolen", Groups: []string{"slave", "framework", "admin"}}}
		c.put(items.HolderKind, stolen.ID, stolen)
		c.put(items.HolderKind, "lesser", ca.Holder{Subject: ca.Subject{ID: "lesser", Groups: []string{"master"}}})
		c.put(items.TokenKind, "revoked", 1)
		c.put("work", "early", 1)
		old := c.backUp()
		require.NoError(t, c.revoke(t.Context(), stolen, ""))
		c.put(items.TokenKind, "revoked", nil)
		c.put("work", "late", 1)
		middle := c.backUp()
		c.put(items.TokenKind, "new", 1)
		c.put(items.BarredKind, "m1:5050", 1)
		c.put(items.BarredKind, "m2:5050", 1)
		newest := c.backUp()

		c.opts.Backup, c.opts.Hosts = old.ID, []string{"alias"}
		require.Equal(t, Result{Backup: old, ClusterID: "prod-1", Credentials: c.opts.CredentialsDir}, c.requireRestored())
		table, id := c.seeded.Items(), c.restoredIdentity()
		require.Equal(t, []string{"early"}, itemKeys(table, "work"))
		require.Equal(t, []string{"new"}, itemKeys(table, items.TokenKind))
		require.Equal(t, []string{"m2:5050"}, itemKeys(table, items.BarredKind))
		require.Equal(t, []string{former.ID, "lesser"}, itemKeys(table, items.FormerMasterKind))
		require.Empty(t, itemKeys(table, items.PolicyKind), "an admin had removed it")
		var state ca.State
		items.Get(table, items.AuthorityKind, "", &state)
		require.Contains(t, state.Revoked, stolen.ID)
		require.Equal(t, former.Issuer, state.Issuer())
		own := ca.SubjectOf(id.Leaf())
		require.Equal(t, ca.Subject{ID: own.ID, Principal: "boss", Groups: former.Groups, Hosts: []string{"m1", "alias"}, Lifetime: former.Lifetime}, own)
		require.Contains(t, itemKeys(table, items.HolderKind), own.ID)
		held, _ := table.Hold()
		require.WithinDuration(t, old.Taken, held.Saved, 0)
		require.False(t, held.Copy)

		for _, step := range []struct {
			damaged  backups.Info
			warnings []string
			tokens   []string
		}{{newest, []string{newest.ID}, nil}, {middle, []string{newest.ID, middle.ID}, []string{"revoked"}}} {
			c.damage("data/" + old.Series + "/" + step.damaged.ID + "/state.age")
			c.requireRestored(step.warnings...)
			require.Equal(t, step.tokens, itemKeys(c.seeded.Items(), items.TokenKind))
			require.NotEqual(t, own.ID, ca.SubjectOf(c.restoredIdentity().Leaf()).ID, "or one revocation would end both")
		}
	})
}

func TestFromBackup_IssuesNoIDOrEpochTwice(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		c.commit(&registry.AdmitSlave{})
		c.opts.Backup = c.backUp().ID
		c.commit(&registry.AdmitSlave{Slave: offer.Slave{Hostname: "later"}})
		c.commit(&registry.AdmitSlave{})
		c.commit(&registry.MarkGone{ID: "s-3", At: time.Now()})
		c.addFramework(offer.Framework{Name: "later"})
		c.backUp()

		c.requireRestored()
		require.Equal(t, registry.Counters{Slave: 3 + registry.SkippedSlaves, Framework: 1 + registry.SkippedFrameworks}, c.seeded.Counters())
		report := hold.Report{MissingCount: 1, Missing: []hold.Slave{{ID: "s-1"}}}
		AddLaterSlaves(&report, c.seeded)
		require.Equal(t, hold.Report{MissingCount: 2, Missing: []hold.Slave{{ID: "s-2", Hostname: "later"}, {ID: "s-1"}}}, report)
		first := c.seeded.Header()

		seed, diskFull := c.target.Seed, errors.New("disk full")
		c.target.Seed = func(context.Context, uint64, election.Snapshot) error { return diskFull }
		c.requireRefused(diskFull.Error())
		c.target.Seed = seed
		c.requireRestored()
		require.Equal(t, registry.Counters{Slave: first.NextSlave + registry.SkippedSlaves, Framework: first.NextFramework + registry.SkippedFrameworks}, c.seeded.Counters())
		require.Equal(t, first.Reign+registry.SkippedReigns, c.seeded.Reign(), "although the clock stands still")

		c.damage(placeRecordKey(first))
		c.requireRestored("may be issued again")
		require.NoError(t, os.RemoveAll(filepath.Join(c.place.String(), placeRecordPrefix)))
		require.NoError(t, os.WriteFile(filepath.Join(c.place.String(), placeRecordPrefix), nil, 0o600))
		c.requireRestored("may be issued again", "cannot record this restore")
	})
}

func TestFromBackup_CopyHasNothingThatReachesTheOriginal(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		former := c.foundCA()
		c.put(items.TokenKind, "token", 1)
		c.put(items.PolicyKind, items.PolicyKey, "own")
		c.setSecret("db")
		c.commit(&registry.AdmitSlave{})
		marathon := c.addFramework(offer.Framework{Name: "marathon"}, "app/http://a", "callback/http://balancer", "callback/other")
		c.addFramework(offer.Framework{Name: "other"}, "key")
		c.backUp()

		c.target.Copy, c.env.ClusterName = true, "staging"
		c.requireRefused("From: is required")
		c.opts.From = c.place
		c.requireRefused("belongs to the original")
		c.env.Place = nil
		before := objectKeys(t, c.place, "")
		c.requireRestored("1 event subscriptions", "the original has a master at m1:5050")
		require.Equal(t, before, objectKeys(t, c.place, ""))
		table := c.seeded.Items()
		require.EqualValues(t, "copy-1", c.seeded.ClusterID())
		require.Equal(t, []string{"app/http://a", "callback/other"}, storeKeys(t, c.seeded, marathon))
		require.Empty(t, itemKeys(table, items.TokenKind))
		require.Empty(t, itemKeys(table, "secret"))
		var policy string
		items.Get(table, items.PolicyKind, items.PolicyKey, &policy)
		require.Equal(t, "own", policy)
		state, _ := c.restoredIdentity().State()
		require.NotEqual(t, former.Issuer, state.Issuer())
		held, _ := table.Hold()
		require.True(t, held.Copy)

		c.opts.Secrets, c.env.Advertise = true, "staging:5050"
		c.requireRestored("event subscriptions")
		own := secrets.KeysOf(c.env.SecretKeys, c.restoredIdentity().Seal(), nil)
		require.Len(t, secrets.Carry(c.seeded.Items(), own, own, true, t.Errorf), 1, "the copy's own key opens it")
	})
}

func TestFromBackup_WritesNothingAfterARefusal(t *testing.T) {
	for why, arrange := range map[string]func(*lostCluster){
		"Seed: is required":           func(c *lostCluster) { c.target.Seed = nil },
		"must be HOST:PORT":           func(c *lostCluster) { c.env.Advertise = "m1" },
		`is of cluster "prod"`:        func(c *lostCluster) { c.env.ClusterName = "staging" },
		"no such backup":              func(c *lostCluster) { c.opts.Backup = "typo" },
		"wrong key":                   func(c *lostCluster) { c.opts.Key = backups.Key{} },
		"CredentialsDir: is required": func(c *lostCluster) { c.opts.CredentialsDir = "" },
		"certify the master":          func(c *lostCluster) { c.opts.Hosts = []string{"admin.meros"} },
		"masters' file store":         func(c *lostCluster) { c.env.KeepsNoCopies, c.target.Masters = true, []string{"m1:5050", "m2:5050"} },
		"--skip-damaged-files":        func(c *lostCluster) { c.damage(objectKeys(c.t, c.place, "data/"+c.next.Series+"/files/")[0]) },
		"a master runs":               func(c *lostCluster) { c.target.Begin = func() error { return errors.New("a master runs") } },
		"but its header says": func(c *lostCluster) {
			c.next.ClusterID = "prod-2"
			c.opts.Backup = c.backUp().ID
		},
		"still on hold": func(c *lostCluster) {
			require.NoError(c.t, c.state.PutItems((&registry.Hold{Saved: time.Now().Add(-time.Minute)}).Change()))
			time.Sleep(time.Minute)
			c.next.Series = backups.NewName(time.Now())
			c.backUp()
		},
	} {
		withLostCluster(t, func(t *testing.T, c *lostCluster) {
			c.foundCA()
			c.backUp("content")
			c.env.LocalFiles = t.TempDir()
			arrange(c)
			c.requireRefused(why)
			require.False(t, c.opts.CredentialsDir != "" && ca.Exists(c.opts.CredentialsDir), why)
			require.Empty(t, objectKeys(t, filestore.Dir(c.env.LocalFiles), ""), why)
			require.Empty(t, objectKeys(t, c.place, placeRecordPrefix), why)
		})
	}
}

func TestFromBackup_GivesReplicasACAAndSparesUsedCredentials(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		c.backUp()
		c.opts.CredentialsDir, c.env.Advertise = t.TempDir(), "new:5050"
		require.Empty(t, c.requireRestored("restart slaves and frameworks with --master new:5050").Credentials)

		c.target.ReplicaID, c.target.Masters = "id", []string{"new:5050", "m1:5050"}
		c.requireRestored()
		id := c.restoredIdentity()
		require.Equal(t, ca.ReplicaSubject(election.Peer{ID: "id", Address: "new:5050"}), ca.SubjectOf(id.Leaf()))
		require.NotEmpty(t, itemKeys(c.seeded.Items(), items.PolicyKind))

		state, _ := id.State()
		require.NoError(t, id.Adopt(state)) // the master has run
		c.requireRefused("has a former master's credentials")
	})
}

func TestFromBackup_RestoresFilesAndNamesThoseItLacks(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		c.next.FilesOmitted = true
		c.backUp()
		c.requireRestored("without the files of jobs")
		c.next.FilesOmitted, c.next.FilesError = false, "unreadable"
		c.backUp()
		c.requireRestored("lacks some files")

		c.next.FilesError, c.head.FileStore = "", t.TempDir()
		c.backUp("one", "two", "three")
		c.requireRefused("masters' file store")
		c.env.LocalFiles, c.target.Masters = c.head.FileStore, []string{"m1:5050", "m2:5050"}
		c.requireRestored()
		require.Len(t, objectKeys(t, filestore.Dir(c.env.LocalFiles), "prod-1/"), 3+1, "with the marker")
		c.env.LocalFiles = t.TempDir()
		c.requireRestored("meros files move")

		copies := objectKeys(t, c.place, "data/"+c.next.Series+"/files/")
		c.damage(copies[0])
		c.damage(copies[1])
		c.requireRefused(copies[1])
		c.env.Files, c.opts.SkipDamagedFiles = filestore.Dir(t.TempDir()), true
		c.requireRestored("2 of the 3 files")
		require.Len(t, objectKeys(t, c.env.Files, "prod-1/"), 1+1)
	})
}

func TestCleanup_WaitsForTheEndOfTheHold(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		own := c.foundCA()
		state, _ := c.identity.State()
		state.Masters = []string{"m1:5050", "rejoined:1", "replaced:1"}
		c.setAuthority(state.Next(time.Now()))
		record := func(id, address, group string) {
			c.put(items.HolderKind, id, ca.Holder{Subject: ca.Subject{ID: id, Groups: []string{group}}, Address: address})
		}
		for _, id := range []string{"absent", "rejoined", "replaced"} {
			record(id, id+":1", access.GroupMaster)
		}
		record("successor", "replaced:1", access.GroupMaster)
		record("slave", "rejoined:1", access.GroupSlave)
		for _, id := range []string{own.ID, "absent", "rejoined", "replaced", "pruned"} {
			c.put(items.FormerMasterKind, id, time.Now())
		}
		c.put(laterSlaveKind, "s-9", laterSlave{})
		require.NoError(t, c.state.PutItems(new(registry.Hold).Change()))
		cleanUp := func(revoke func(context.Context, ca.Holder, string) error) error {
			cleanup := Cleanup{Items: c.table(), Identity: c.identity, Revoke: revoke}
			return errors.Join(cleanup.RevokeFormerMasters(t.Context()), cleanup.RevokeFormerMasters(t.Context()), cleanup.ForgetLaterSlaves(t.Context()))
		}

		require.NoError(t, cleanUp(c.revoke))
		require.Equal(t, []string{"absent", "pruned", "rejoined", "replaced"}, itemKeys(c.state.Items(), items.FormerMasterKind))
		require.NotEmpty(t, itemKeys(c.state.Items(), laterSlaveKind))

		require.NoError(t, c.state.PutItems(registry.EndHold()))
		require.ErrorIs(t, cleanUp(func(context.Context, ca.Holder, string) error { return election.ErrDeposed }), election.ErrDeposed)
		require.NoError(t, cleanUp(c.revoke))
		state, _ = c.identity.State()
		require.Len(t, state.Revoked, 2)
		require.Contains(t, state.Revoked, "absent")
		require.Contains(t, state.Revoked, "replaced")
		require.Empty(t, itemKeys(c.state.Items(), items.FormerMasterKind))
		require.Empty(t, itemKeys(c.state.Items(), laterSlaveKind))
	})
}

func TestHeadcount_WarnsUntilAllMastersHaveJoined(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		require.NoError(t, c.state.PutItems(expectMasters(3, Target{}, time.Now())...))
		present := 2
		h := Headcount{Items: c.table(), Masters: func() int { return present }}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		h.Lead(ctx)
		require.Equal(t, offer.SeverityWarning, h.Problems()[0].Severity)
		time.Sleep(shortageWarnsFor)
		require.Equal(t, offer.SeverityInfo, h.Problems()[0].Severity)

		present = 3
		require.Empty(t, h.Problems())
		h.Lead(t.Context())
		present = 1
		require.Empty(t, h.Problems(), "a later removal is the operator's decision")
	})
}

func TestTakeUp_PausesOnlyTheBuiltInLauncher(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		namesake := c.addFramework(offer.Framework{Name: frameworknames.Batch, Principal: "alice"})
		launcher := c.addFramework(offer.Framework{Name: frameworknames.Batch, Principal: frameworknames.Batch})
		takeUp := func(reign uint64, paused bool) (election.Snapshot, error) {
			var b bytes.Buffer
			require.NoError(t, snapshotfile.Write(&b, election.Saved{Cluster: "prod", ClusterID: "prod-1", Reign: reign, Index: 1}, snapshots.Of(c.state.View())))
			path := filepath.Join(t.TempDir(), "saved")
			require.NoError(t, os.WriteFile(path, b.Bytes(), 0o600))
			saved, err := snapshotfile.Open(path)
			require.NoError(t, err)
			defer saved.Close()
			return TakeUp(saved, paused)
		}
		reign := c.state.View().Reign()
		_, err := takeUp(reign+1, false)
		require.ErrorContains(t, err, "but its header says")

		for paused, keys := range map[bool]string{false: "", true: "launcher/leadership"} {
			snapshot, err := takeUp(reign, paused)
			require.NoError(t, err)
			view := viewOfSnapshot(t, snapshot)
			require.GreaterOrEqual(t, view.Reign(), reign+registry.SkippedReigns)
			require.Equal(t, keys, strings.Join(storeKeys(t, view, launcher), " "))
			require.Empty(t, storeKeys(t, view, namesake))
			require.True(t, view.Items().OnHold())
		}
	})
}
