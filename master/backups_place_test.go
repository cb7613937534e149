package master_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

// unmount leaves an empty place. Mounting it again hides what was written meanwhile.
func (p backupPlace) unmount() (mount func()) {
	away := filepath.Join(p.t.TempDir(), "away")
	require.NoError(p.t, os.Rename(p.String(), away))
	return func() {
		require.NoError(p.t, os.RemoveAll(p.String()))
		require.NoError(p.t, os.Rename(away, p.String()))
	}
}

func (p backupPlace) objects() (n int) {
	_ = p.List(p.t.Context(), "", func(string, int64) { n++ })
	return n
}

// limit gives the place a quota of objects.
func (p backupPlace) limit(objects int) {
	p.set(func(_ context.Context, verb, _ string) error {
		if verb == "put" && p.objects() >= objects {
			return errors.New("quota exceeded")
		}
		return nil
	})
}

func (c *trio) backupProblems() (codes []string) {
	for _, code := range c.Masters[c.Leader()].ProblemCodes() {
		if strings.HasPrefix(code, "backup-") {
			codes = append(codes, code)
		}
	}
	return codes
}

func (c *trio) restartWith(settings master.Backups) {
	c.StopAll()
	c.backups = settings
	c.StartAll()
	c.Leader()
}

func TestBackups_MissingUntilThePlaceReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, c := newBackupPlace(t), newTrio(t)
		c.backups = place.settings(master.Backups{})
		c.StartAll()
		defer c.StopAll()
		require.Len(t, place.after(10*time.Second), 1)

		mount := place.unmount()
		require.Equal(t, "retry", reasons(place.after(20*time.Second)), "backups go on")
		require.Equal(t, []string{"backup-missing"}, c.backupProblems())
		c.restartWith(c.backups)
		place.after(20 * time.Second)
		require.Equal(t, []string{"backup-missing"}, c.backupProblems())

		mount()
		require.Equal(t, "schedule retry", reasons(place.after(20*time.Second)))
		require.Empty(t, c.backupProblems())
	})
}

func TestBackups_MissingUntilForgottenOrRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		lost := place.after(time.Second)[0]
		place.unmount()
		_, err := x.m.Backup(t.Context())
		require.NoError(t, err)
		require.Regexp(t, lost.ID+"[^}]+backup-missing", x.problemsText())
		status, answer := x.ask("admin", "POST /backups?forget_missing=true", "")
		require.Equal(t, http.StatusOK, status, answer)
		place.after(time.Minute)
		require.NotContains(t, x.problemsText(), "backup-")

		place.unmount()
		place.after(time.Minute)
		require.Contains(t, x.problemsText(), "backup-missing")
		x.m.RestoreInPlace(t)
		place.after(time.Minute)
		require.NotContains(t, x.problemsText(), "backup-")
	})
}

func TestBackups_PlaceVanishesDuringABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		place.after(time.Second)
		place.set(func(context.Context, string, string) error {
			place.set(nil)
			return os.RemoveAll(place.String())
		})
		_, err := x.m.Backup(t.Context())
		require.ErrorContains(t, err, "during the backup")
		require.Len(t, place.after(time.Minute), 1)
		require.Contains(t, x.problemsText(), "backup-missing")
	})
}

// An unsharedDir has the same name on every host.
type unsharedDir struct{ filestore.Dir }

func (unsharedDir) String() string { return "/mnt/backups" }

func TestBackups_UnsharedPlaceIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.backups.Keys = newBackupPlace(t).key.Public()
		for i := range 3 {
			c.backups.Place = unsharedDir{filestore.Dir(t.TempDir())}
			c.Start(i)
		}
		defer c.StopAll()
		time.Sleep(45 * time.Second)
		require.Equal(t, []string{"backup-unreachable", "backup-unreachable"}, c.backupProblems())
		c.Stop(c.Leader())
		time.Sleep(10 * time.Second)
		require.Contains(t, c.backupProblems(), "backup-missing")
	})
}

func TestBackups_ChangedPlaceIsANotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.backups = newBackupPlace(t).settings(master.Backups{})
		c.StartAll()
		defer c.StopAll()
		time.Sleep(10 * time.Second)
		for _, settings := range []master.Backups{newBackupPlace(t).settings(master.Backups{}), {}} {
			c.restartWith(settings)
			time.Sleep(10 * time.Second)
			require.Equal(t, []string{"backup-place-changed"}, c.backupProblems())
		}
	})
}

func TestBackups_LowerKeepFreesAFullPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, c := newBackupPlace(t), newTrio(t)
		place.limit(4*3 + 1)
		c.backups = place.settings(master.Backups{Every: time.Second})
		c.StartAll()
		defer c.StopAll()
		require.Len(t, place.after(15*time.Second), 4)
		require.Equal(t, []string{"backup-failed"}, c.backupProblems())
		require.Equal(t, 4*3, place.objects(), "failed attempts leave nothing")

		c.restartWith(place.settings(master.Backups{Keep: 2, KeepDays: -1}))
		_, err := c.Masters[c.Leader()].Backup(t.Context())
		require.NoError(t, err, "at the first attempt")
	})
}

func TestBackups_FilesDoNotCrowdOutTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{}), Files: filestore.Dir(t.TempDir())})
		id := x.dial("admin").subscribe(offer.Framework{Name: "f", FailoverTimeout: time.Hour})
		place.after(time.Second)
		place.limit(2 * 3)
		for _, content := range []string{"one", "two", "three"} {
			ref, _ := x.storeFile(content)
			x.m.PutInStore(t, id, content, []byte(ref))
		}
		_, err := x.m.Backup(t.Context())
		require.ErrorContains(t, err, "quota exceeded")
		require.Equal(t, "schedule retry", reasons(place.after(5*time.Second)))
		require.Contains(t, x.problemsText(), "backup-incomplete")

		place.set(nil)
		place.after(2 * time.Minute)
		report, err := backup.Verify(t.Context(), place, "", place.key)
		require.NoError(t, err)
		require.EqualValues(t, 3, report.Files)
	})
}

func TestBackups_RivalSeriesIsCritical(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		recipients, err := backups.ParseRecipients(place.key.Public())
		require.NoError(t, err)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{Every: time.Minute})})
		former := place.after(time.Second)[0]
		write := func(taken time.Time) {
			former.Taken = taken
			_, err := backups.NewWriter(place, recipients, []byte("salt"), former).Finish(t.Context(), backups.Head{})
			require.NoError(t, err)
		}
		write(time.Now().Add(time.Minute)) // by a clock that is ahead
		x.m.RestoreInPlace(t)
		place.after(20 * time.Second)
		require.NotContains(t, x.problemsText(), "backup-", "the series before a restore is no rival")

		write(time.Now())
		for _, wait := range []time.Duration{20 * time.Second, 90 * time.Second} {
			place.after(wait)
			require.Regexp(t, former.Series+"[^}]+backup-rival-series[^}]+critical", x.problemsText())
		}
		place.after(30 * time.Second)
		require.NotContains(t, x.problemsText(), "backup-")
	})
}

func TestBackups_ForgettingFreesAFullPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		place.after(5 * time.Second)
		place.limit(3)
		require.NoError(t, os.RemoveAll(filepath.Join(place.String(), "backups")))
		require.Empty(t, place.after(time.Minute), "the missing backup keeps its room")
		status, answer := x.ask("admin", "POST /backups?forget_missing=true", "")
		require.Equal(t, http.StatusOK, status, answer)
		require.Len(t, place.after(time.Second), 1)
	})
}

// A hardMount blocks listings while it is dead, whatever their context says.
type hardMount struct {
	filestore.Store
	dead    atomic.Bool
	revived chan struct{}
}

func (m *hardMount) List(ctx context.Context, prefix string, found func(string, int64)) error {
	if m.dead.Load() {
		<-m.revived
	}
	return m.Store.List(ctx, prefix, found)
}

func TestBackups_LeaderStopsBesideADeadMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, c := newBackupPlace(t), newTrio(t)
		mount := &hardMount{Store: place.Dir, revived: make(chan struct{})}
		c.backups = master.Backups{Place: mount, Keys: place.key.Public()}
		c.StartAll()
		defer c.StopAll()
		require.Len(t, place.after(10*time.Second), 1)
		mount.dead.Store(true)
		time.Sleep(20 * time.Second)
		time.AfterFunc(time.Minute, func() {
			mount.dead.Store(false)
			close(mount.revived)
		})
		c.Stop(c.Leader())
		require.True(t, mount.dead.Load(), "the leader has waited for the mount")
		<-mount.revived
	})
}

func TestBackups_StatusShowsTheProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{}), Files: filestore.Dir(t.TempDir())})
		id := x.dial("admin").subscribe(offer.Framework{Name: "f", FailoverTimeout: time.Hour})
		place.after(time.Second)
		for _, content := range []string{"one", "two", "three"} {
			ref, _ := x.storeFile(content)
			x.m.PutInStore(t, id, content, []byte(ref))
		}
		var held atomic.Bool
		release := make(chan struct{})
		place.set(func(_ context.Context, verb, key string) error {
			if verb == "put" && strings.Contains(key, "/files/") && !held.Swap(true) {
				<-release
			}
			return nil
		})
		status := func() string {
			synctest.Wait()
			_, answer := x.ask("admin", "GET /backups", "")
			return answer
		}

		written := make(chan error)
		go func() {
			_, err := x.m.Backup(t.Context())
			written <- err
		}()
		time.Sleep(time.Second)
		require.Regexp(t, `"began":.*"files_done": ?2,\s*"files_total": ?3`, status())

		close(release)
		require.NoError(t, <-written)
		require.NotContains(t, status(), "began")
	})
}
