package node_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/internal/storage/snapshotfile"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/hold"
	"github.com/meros-project/meros/offer/resource"
)

// withBackups gives the masters a new place, and returns the options that restore its newest backup.
func (all replicas) withBackups() master.RestoreOptions {
	t := all[0].t
	key, err := backup.NewKey()
	require.NoError(t, err)
	place := filestore.Dir(t.TempDir())
	for _, r := range all {
		r.cfg.Backups = master.Backups{Place: place, Keys: key.Public()}
	}
	return master.RestoreOptions{From: place, Key: key}
}

func (all replicas) backUp() (info master.BackupInfo) {
	testenv.Eventually(all[0].t, "a backup is written", func() bool {
		var err error
		info, err = all.leader().Backup(bounded(all[0].t))
		return err == nil
	})
	return info
}

func (all replicas) wipe() replicas {
	for _, r := range all {
		r.wipe()
	}
	return all
}

func (r *replica) mustRestore(opts master.RestoreOptions) master.Restored {
	restored, err := meros.Restore(bounded(r.t), r.cfg, opts)
	require.NoError(r.t, err)
	return restored
}

// plainMasters returns n stopped masters without a secret or TLS.
func plainMasters(t *testing.T, n int) replicas {
	all := newReplicas(t)[:n]
	for _, r := range all {
		r.cfg.Masters, r.cfg.Listen, r.cfg.Secret = r.cfg.Masters[:n], r.cfg.Advertise, ""
	}
	return all
}

// registry returns the leader's state, and the snapshot file that has it.
func (all replicas) registry() (*registry.View, []byte) {
	t := all[0].t
	path := saveSnapshot(t, all.leader())
	saved, err := snapshotfile.Open(path)
	require.NoError(t, err)
	defer saved.Close()
	content, err := io.ReadAll(saved.State())
	require.NoError(t, err)
	state, err := registry.Import(wire.ReadSnapshot(bytes.NewReader(content)))
	require.NoError(t, err)
	return state.View(), content
}

func (r *replica) identity() *ca.Identity {
	id, err := ca.Open(filepath.Join(r.cfg.Dir, "master", "pki"), nil)
	require.NoError(r.t, err)
	return id
}

func setSecret(t *testing.T, m *master.Master) {
	_, err := m.SetSecret(bounded(t), "password", offer.Secret("tiger"))
	require.NoError(t, err)
}

func requireReadableSecret(t *testing.T, m *master.Master) {
	secrets := m.Secrets()
	require.Len(t, secrets, 1)
	require.False(t, secrets[0].Unreadable)
}

func requireCallersHearOfRestore(t *testing.T, waiting *replica) {
	const want = "the restore of a backup"
	c, err := client.New(client.Config{Masters: []string{waiting.cfg.Advertise}, TLS: &tls.Config{RootCAs: x509.NewCertPool()}})
	require.NoError(t, err)
	defer c.Close()
	testenv.Eventually(t, "a client names the restore", func() bool {
		_, err := c.Ping(bounded(t))
		return err != nil && strings.Contains(err.Error(), want)
	})
	require.Contains(t, waiting.answerInProcess("/service/jobs/ping"), want)

	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, waiting.node.Register("jobs", jobs.Serve))
	testenv.Eventually(t, "a call names the restore", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := jobs.Lookup(ctx, "a")
		return errors.Is(err, context.DeadlineExceeded) && strings.Contains(err.Error(), want)
	})
}

func (r *replica) answerInProcess(path string) string {
	answer := httptest.NewRecorder()
	r.node.Handler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://"+r.cfg.Advertise+path, nil))
	return answer.Body.String()
}

// It is not parallel, because a submission fails only if every node of the process waits.
func TestRestore_SubmissionWithoutDeadline(t *testing.T) {
	testenv.Integration(t)
	all := newReplicas(t)
	opts := all.withBackups()
	submit := func() error {
		for _, r := range all {
			r.start()
		}
		jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		require.NoError(t, all[1].node.Register("jobs", jobs.Serve))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		defer context.AfterFunc(bounded(t), cancel)()
		task := offer.Task{ID: "a", Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Value: "true"}}
		return jobs.Enqueue(ctx, launcher.Task{Task: task, Held: true})
	}
	require.NoError(t, submit(), "an ordinary start")
	all.backUp()
	all.wipe()
	require.ErrorContains(t, submit(), "wait for the restore of a backup")

	all.wipe()
	all[0].cfg.RestoreKeyFile = filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(all[0].cfg.RestoreKeyFile, opts.Key.Text(), 0o600))
	require.NoError(t, submit(), "an automatic restore")
}

// An older backup is restored in a replica that waits, after another was replaced and a token revoked.
func TestRestore_Replicas(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	opts := all.withBackups()
	all.start()
	kept := all[0].token(adminToken)
	revoked, err := meros.CreateToken(bounded(t), all[0].node, adminToken)
	require.NoError(t, err)
	setSecret(t, all.leader())
	older := all.backUp()

	_, follower := all.stopFollower()
	replaced := follower.identity().Leaf()
	require.NoError(t, follower.wipe().start().outcome())
	testenv.Eventually(t, "the lost certificate is revoked", func() bool { return all[0].identity().Revoked(replaced) })
	require.NoError(t, all.leader().RevokeToken(bounded(t), revoked.ID))
	all.backUp()
	former := all[1].identity().Leaf()

	for _, r := range all.wipe() {
		r.start()
	}
	for _, r := range all {
		r.awaitLog("meros backup restore " + opts.From.String())
		require.NoFileExists(t, filepath.Join(r.cfg.Dir, "master", "raft.db"))
	}
	requireCallersHearOfRestore(t, all[0])
	restored := all[1].mustRestore(master.RestoreOptions{Key: opts.Key, Backup: older.ID})
	require.Empty(t, restored.Warnings)
	require.EqualValues(t, older.ClusterID, restored.ClusterID)
	require.NoError(t, all[1].outcome())
	require.True(t, all[1].identity().Revoked(replaced))
	for _, r := range all {
		require.NoError(t, r.outcome())
		r.awaitText("/access/whoami", kept, "admin")
	}
	status, _ := all[1].get("/access/whoami", revoked.Token)
	require.Equal(t, http.StatusUnauthorized, status)
	requireReadableSecret(t, all.leader())
	view, _ := all.registry()
	require.True(t, view.Items().OnHold())

	require.False(t, all[1].identity().Revoked(former))
	testenv.Eventually(t, "the cluster resumes", func() bool { return all.leader().Resume(bounded(t), hold.Resumption{Confirmed: true}) == nil })
	testenv.Eventually(t, "the former master is revoked", func() bool { return all[1].identity().Revoked(former) })
	for _, r := range all {
		require.False(t, all[1].identity().Revoked(r.identity().Leaf()))
	}
}

func TestRestore_RefusesBeforeWriting(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	all.start().backUp()
	refused := func(cfg meros.Config, opts master.RestoreOptions) error {
		_, err := meros.Restore(bounded(t), cfg, opts)
		require.NoDirExists(t, filepath.Join(opts.From.String(), "restores"))
		return err
	}
	require.ErrorContains(t, refused(r.stop().cfg, opts), "has a master's log")
	r.wipe()

	wrongKey, unknown, renamed := opts, opts, r.cfg
	wrongKey.Key, _ = backup.NewKey()
	unknown.Backup = "20200101T000000Z-000000"
	renamed.Name = "another"
	require.ErrorIs(t, refused(r.cfg, wrongKey), backup.ErrWrongKey)
	require.ErrorIs(t, refused(r.cfg, unknown), backup.ErrNotFound)
	require.ErrorIs(t, refused(renamed, opts), backup.ErrForeign)
	_, err := meros.Copy(bounded(t), r.cfg, opts)
	require.ErrorContains(t, err, "belongs to the original")
	states, err := filepath.Glob(filepath.Join(opts.From.String(), "data/*/*/state.age"))
	require.NoError(t, err)
	for _, path := range states {
		require.NoError(t, os.Truncate(path, 300))
	}
	require.ErrorIs(t, refused(r.cfg, opts), backup.ErrDamaged)
	require.NoDirExists(t, r.cfg.Dir)
}

// The second restore starts above the first, although that wrote no backup.
func TestRestore_Twice(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	setSecret(t, all.start().leader())
	all.backUp()
	r.cfg.Backups = master.Backups{}
	var began []registry.Header
	for range 2 {
		r.wipe().mustRestore(opts)
		view, _ := all.start().registry()
		began = append(began, view.Header())
		requireReadableSecret(t, all.leader())
	}
	require.Equal(t, began[0].NextSlave+registry.SkippedSlaves, began[1].NextSlave)
	require.Equal(t, began[0].NextFramework+registry.SkippedFrameworks, began[1].NextFramework)
	require.Greater(t, began[1].Reign, began[0].Reign+registry.SkippedReigns/2)

	r.cfg.Listen = freeAddress(t)
	r.cfg.Advertise, r.cfg.Masters = r.cfg.Listen, nil
	require.Contains(t, strings.Join(r.wipe().mustRestore(opts).Warnings, "\n"), "none of these addresses remains")
}

// The directory is put into each state in which a crash can leave it.
func TestRestore_Interrupted(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)[:1]
	opts, r := all.withBackups(), all[0]
	r.cfg.Masters = r.cfg.Masters[:1]
	info := all.start().backUp()
	r.cfg.Backups = master.Backups{}
	dir := filepath.Join(r.cfg.Dir, "master")
	crashWith := func(stage string, unmoved ...string) {
		r.wipe().mustRestore(opts)
		require.NoError(t, os.Mkdir(filepath.Join(dir, stage), 0o700))
		for _, name := range unmoved {
			require.NoError(t, os.Rename(filepath.Join(dir, name), filepath.Join(dir, stage, name)))
		}
	}
	requireRestored := func() {
		view, _ := all.start().registry()
		require.EqualValues(t, info.ClusterID, view.ClusterID())
	}

	crashWith("restoring", "identity", "snapshots", "secured", "raft.journal", "raft.db")
	require.ErrorContains(t, r.start().outcome(), "was interrupted")
	r.mustRestore(opts)
	requireRestored()

	crashWith("restored", "snapshots", "raft.db")
	requireRestored()

	crashWith("restored", "raft.db")
	r.mustRestore(opts)
	requireRestored()
}

func TestRestore_NameConstraints(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	dir := filepath.Join(t.TempDir(), "pki")
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: r.cfg.Advertise, PermittedHosts: []string{"127.0.0.0/8"}})
	require.NoError(t, err)
	r.cfg.Credentials = openCredentials(t, pki.Config{Dir: dir})
	r.cfg.Master.SecretKeys = []offer.Secret{offer.Secret(firstSecret)}
	setSecret(t, all.start().leader())
	all.backUp()
	r.wipe()
	r.cfg.Credentials, r.cfg.Master.SecretKeys = nil, nil

	outside := opts
	outside.Hosts = []string{"master.example.com"}
	_, err = meros.Restore(bounded(t), r.cfg, outside)
	require.ErrorContains(t, err, "outside the CA's name constraints")
	require.NoDirExists(t, r.cfg.Dir)

	restored := r.mustRestore(opts)
	require.Contains(t, strings.Join(restored.Warnings, "\n"), "now have a key in the credentials")
	r.cfg.Credentials = openCredentials(t, pki.Config{Dir: restored.Credentials})
	requireReadableSecret(t, all.start().leader())
}

func TestRestore_OutsideCA(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	dir := filepath.Join(t.TempDir(), "pki")
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: r.cfg.Advertise})
	require.NoError(t, err)
	r.cfg.Credentials, err = pki.Load(openCredentials(t, pki.Config{Dir: dir}).Files()) // as mere files, they are an outside CA's
	require.NoError(t, err)
	info := all.start().backUp()
	require.Empty(t, r.wipe().mustRestore(opts).Credentials)
	view, _ := all.start().registry()
	require.EqualValues(t, info.ClusterID, view.ClusterID())
}

func TestRestore_WithoutCommand(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	opts := all.withBackups()
	keyFile := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(keyFile, opts.Key.Text(), 0o600))
	for _, r := range all {
		r.cfg.RestoreKeyFile = keyFile
	}
	token := all.start()[0].token(adminToken)
	all.backUp()
	all.wipe()

	staging := newReplicas(t)[0]
	staging.cfg.Masters, staging.cfg.Backups, staging.cfg.RestoreKeyFile = staging.cfg.Masters[:1], all[0].cfg.Backups, keyFile
	all[0].start()
	all[1].start()
	staging.start().awaitLog("and not of these")
	all[0].awaitLog("needs every listed replica")
	require.NoDirExists(t, filepath.Join(opts.From.String(), "restores"))

	all[2].start()
	for _, r := range all {
		require.NoError(t, r.outcome())
		r.awaitText("/access/whoami", token, "admin")
	}
	view, _ := all.registry()
	require.True(t, view.Items().OnHold())
}

// An unlistablePlace cannot be listed while its file "down" exists.
type unlistablePlace struct{ filestore.Dir }

func (p unlistablePlace) List(ctx context.Context, prefix string, found func(string, int64)) error {
	if _, err := p.Size(ctx, "down"); !errors.Is(err, fs.ErrNotExist) {
		return errors.New("the bucket is down")
	}
	return p.Dir.List(ctx, prefix, found)
}

func TestFounding_WaitsForAnUnreadablePlace(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := plainMasters(t, 1)
	place, r := unlistablePlace{all.withBackups().From.(filestore.Dir)}, all[0]
	r.cfg.Backups.Place = place
	require.NoError(t, place.Put(t.Context(), "down", 1, strings.NewReader("1")))
	r.start().awaitLog("the bucket is down")
	require.Nil(t, r.node.Master())
	require.NoError(t, place.Delete(t.Context(), "down"))
	require.NoError(t, r.outcome())
}

// The two that stay empty are a majority of the list, and must not elect a leader, even after a restart.
func TestFounding_ListedMastersJoinTheRestoredOne(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := plainMasters(t, 3)
	opts := all.withBackups()
	info := all.start().backUp()

	for _, r := range all.wipe() {
		r.start()
	}
	for _, r := range all {
		r.awaitLog("holds backups")
	}
	all[0].mustRestore(opts)
	require.NoError(t, all[0].outcome())
	lacksMasters := func() bool { return strings.Contains(all[0].answerInProcess("/problems"), "of its 3 masters") }
	testenv.Eventually(t, "the missing masters are listed", lacksMasters)
	for _, r := range all[1:] {
		testenv.Eventually(t, "the empty master runs", func() bool { return r.node.Master() != nil })
		r.stop().start()
	}
	for _, r := range all[1:] {
		testenv.Eventually(t, "it is added", func() bool {
			return all.leader().AddMember(bounded(t), election.Peer{ID: r.raftID(), Address: r.cfg.Advertise}) == nil
		})
		require.NoError(t, r.outcome())
	}
	testenv.Eventually(t, "the masters are complete", func() bool {
		view, _ := all.registry()
		_, expected := view.Items().Get("expected-masters", "all")
		return !expected && !lacksMasters()
	})
	all[0].stop()
	view, _ := all[1:].registry()
	require.EqualValues(t, info.ClusterID, view.ClusterID())
}

// The copy runs beside the original, and even has its secret.
func TestCopy(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	original := newReplicas(t)[:1]
	opts := original.withBackups()
	original[0].cfg.Masters = original[0].cfg.Masters[:1]
	token := original.start()[0].token(adminToken)
	original[0].token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}})
	setSecret(t, original.leader())
	info := original.backUp()
	before, _ := original.registry()

	for _, secrets := range []bool{false, true} {
		copies := newReplicas(t)[:2]
		for _, r := range copies {
			r.cfg.Masters, r.cfg.Name = r.cfg.Masters[:2], "staging"
		}
		opts.Secrets = secrets
		copied, err := meros.Copy(bounded(t), copies[1].cfg, opts)
		require.NoError(t, err)
		require.NotEqualValues(t, info.ClusterID, copied.ClusterID)
		view, content := copies.start().registry()
		hold, _ := view.Items().Hold()
		require.True(t, hold.Copy)
		require.Empty(t, slices.Collect(view.Items().OfKind("token")))
		require.Len(t, slices.Collect(view.Items().OfKind("holder")), 2)
		for _, kind := range []string{"ca", "secret"} {
			for it := range before.Items().OfKind(kind) {
				require.False(t, bytes.Contains(content, it.Value), kind)
			}
		}
		require.NotEqual(t, original[0].identity().Seal(), copies[1].identity().Seal())
		_, err = original[0].identity().VerifyClient([]*x509.Certificate{copies[1].identity().Leaf()})
		require.Error(t, err)
		status, _ := copies[1].get("/access/whoami", token)
		require.Equal(t, http.StatusUnauthorized, status)
		copies[0].awaitText("/access/whoami", copies[0].token(adminToken), "admin")
		if secrets {
			requireReadableSecret(t, copies.leader())
		} else {
			require.Empty(t, copies.leader().Secrets())
		}
		copies.wipe()
	}
	require.NoDirExists(t, filepath.Join(opts.From.String(), "restores"))
	members, err := original.leader().Members(bounded(t))
	require.NoError(t, err)
	require.Len(t, members, 1)
}
