package master_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
	"github.com/meros-project/meros/offer/resource"
)

// restore returns the state with which the new cluster would begin.
func (p backupPlace) restore(files filestore.Store, opts master.RestoreOptions) (restored master.Restored, state election.Snapshot, err error) {
	opts.From, opts.Key, opts.CredentialsDir = p, p.key, filepath.Join(p.t.TempDir(), "pki")
	seed := func(_ context.Context, _ uint64, seeded election.Snapshot) error {
		state = seeded
		return nil
	}
	restored, err = master.Restore(p.t.Context(), master.Config{Advertise: masterAddress, Files: files}, opts, master.RestoreTarget{Seed: seed})
	return restored, state, err
}

func TestRestore_DamagedFileCanBeSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{}), Files: filestore.Dir(t.TempDir())})
		id := x.dial("admin").subscribe(offer.Framework{Name: "f", FailoverTimeout: time.Hour})
		for _, content := range []string{"one", "two"} {
			ref, _ := x.storeFile(content)
			x.m.PutInStore(t, id, content, []byte(ref))
		}
		info, err := x.m.Backup(t.Context())
		require.NoError(t, err)
		copies, _ := filepath.Glob(filepath.Join(place.String(), "data", "*", "files", "*"))
		require.Len(t, copies, 2)
		require.NoError(t, os.Truncate(copies[0], 20))

		store := t.TempDir()
		_, _, err = place.restore(filestore.Dir(store), master.RestoreOptions{})
		require.ErrorIs(t, err, backup.ErrDamaged)
		require.Regexp(t, "1 of its 2 files.*"+filepath.Base(copies[0])+".*--skip-damaged-files", err.Error())
		require.NoDirExists(t, filepath.Join(store, info.ClusterID))

		restored, _, err := place.restore(filestore.Dir(store), master.RestoreOptions{SkipDamagedFiles: true})
		require.NoError(t, err)
		require.Contains(t, strings.Join(restored.Warnings, "\n"), filepath.Base(copies[0]))
		files, _ := filepath.Glob(filepath.Join(store, info.ClusterID, "*", "*"))
		require.Len(t, files, 1)

		require.NoError(t, os.Truncate(filepath.Join(place.String(), "data", info.Series, info.ID, "state.age"), 300))
		_, _, err = place.restore(filestore.Dir(store), master.RestoreOptions{SkipDamagedFiles: true})
		require.ErrorIs(t, err, backup.ErrDamaged, "the state is never skipped")
	})
}

func TestRestore_ListsTheSlavesOfNewerBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		x.dial("slave").register(offer.Slave{Hostname: "early", Resources: resource.Must("cpus:1;mem:64")})
		older, err := x.m.Backup(t.Context())
		require.NoError(t, err)
		disk := resource.Must("disk(db):100")[0]
		disk.Volume = &resource.Volume{ID: "data", ContainerPath: "data"}
		x.dial("slave").register(offer.Slave{Hostname: "late", Resources: resource.Must("cpus:1;mem:64").Add(resource.Resources{disk})})
		place.after(time.Second) // for a fresh view of the slaves
		_, err = x.m.Backup(t.Context())
		require.NoError(t, err)
		_, state, err := place.restore(nil, master.RestoreOptions{Backup: older.ID})
		require.NoError(t, err)

		y := newSecured(t, nil, master.Config{})
		y.m.TakeHoldOf(t, state)
		time.Sleep(10 * time.Second)
		report, err := y.m.Hold(t.Context())
		require.NoError(t, err)
		require.Equal(t, []hold.Slave{{ID: "s-2", Hostname: "late", HadVolumes: true}}, report.Missing)
		require.Equal(t, 1, report.MissingCount)
		require.ErrorContains(t, y.m.Resume(t.Context(), hold.Resumption{}), "not all slaves")

		for _, host := range []string{"early", "late"} {
			y.dial("slave").register(offer.Slave{Hostname: host, Resources: resource.Must("cpus:1;mem:64")})
		}
		report, err = y.m.Hold(t.Context())
		require.NoError(t, err)
		require.True(t, report.OnHold)
		require.Empty(t, report.Missing)

		require.Equal(t, 1, y.m.CountItems("later-slave"))
		require.NoError(t, y.m.Resume(t.Context(), hold.Resumption{Confirmed: true}))
		time.Sleep(time.Hour)
		require.Zero(t, y.m.CountItems("later-slave"))
	})
}

// Another cluster writes its first backup while this one does.
func TestBackups_SharedPlaceIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		recipients, err := backups.ParseRecipients(place.key.Public())
		require.NoError(t, err)
		other := backups.Info{Series: backups.NewName(time.Now()), ClusterID: "meros-other", Taken: time.Now()}
		place.set(func(ctx context.Context, _, _ string) error {
			place.set(nil)
			_, err := backups.NewWriter(place, recipients, []byte("salt"), other).Finish(ctx, backups.Head{})
			return err
		})
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		require.Len(t, place.after(time.Second), 2)
		require.Regexp(t, "backup-place-shared[^}]+"+other.Series, x.problemsText())

		require.NoError(t, os.RemoveAll(filepath.Join(place.String(), "backups", other.Series)))
		_, err = x.m.Backup(t.Context())
		require.NoError(t, err)
		require.NotContains(t, x.problemsText(), "backup-")
	})
}
