package master_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

// A faultyPlace calls a hook before each write and deletion.
type faultyPlace struct {
	filestore.Dir
	mu   sync.Mutex
	hook func(ctx context.Context, verb, key string) error
}

func (p *faultyPlace) set(hook func(ctx context.Context, verb, key string) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hook = hook
}

// refuse makes one verb fail.
func (p *faultyPlace) refuse(verb string) {
	p.set(func(_ context.Context, v, _ string) error {
		if v == verb {
			return errors.New("access denied")
		}
		return nil
	})
}

func (p *faultyPlace) before(ctx context.Context, verb, key string) error {
	p.mu.Lock()
	hook := p.hook
	p.mu.Unlock()
	if hook == nil {
		return nil
	}
	return hook(ctx, verb, key)
}

func (p *faultyPlace) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	if err := p.before(ctx, "put", key); err != nil {
		return err
	}
	return p.Dir.Put(ctx, key, size, r)
}

func (p *faultyPlace) Delete(ctx context.Context, key string) error {
	if err := p.before(ctx, "delete", key); err != nil {
		return err
	}
	return p.Dir.Delete(ctx, key)
}

type backupPlace struct {
	*faultyPlace
	t   *testing.T
	key backup.Key
}

func newBackupPlace(t *testing.T) backupPlace {
	key, err := backup.NewKey()
	require.NoError(t, err)
	return backupPlace{&faultyPlace{Dir: filestore.Dir(t.TempDir())}, t, key}
}

func (p backupPlace) settings(b master.Backups) master.Backups {
	b.Place = p.faultyPlace
	b.Keys = p.key.Public()
	return b
}

// after lets simulated time pass, and lists the backups.
func (p backupPlace) after(d time.Duration) []backup.Info {
	p.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	list, err := backup.List(p.t.Context(), p)
	require.NoError(p.t, err)
	return list
}

func reasons(list []backup.Info) string {
	var words []string
	for _, info := range list {
		words = append(words, info.Reason)
	}
	return strings.Join(words, " ")
}

func (s *secured) problemsText() string {
	_, answer := s.ask("admin", "GET /problems", "")
	return answer
}

func TestBackups_ScheduleAndRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{Every: time.Minute, Keep: 2, KeepDays: -1})})
		require.Equal(t, "schedule", reasons(place.after(time.Second)), "a new cluster has a backup at once")

		requested, err := x.m.Backup(t.Context())
		require.NoError(t, err)
		require.Equal(t, "schedule request", reasons(place.after(58*time.Second)))
		require.Equal(t, "schedule request schedule", reasons(place.after(2*time.Second)))
		list := place.after(time.Minute)
		require.Equal(t, "request schedule schedule", reasons(list))
		assert.Equal(t, requested, list[0])

		_, status := x.ask("viewer-token", "GET /backups", "")
		assert.Contains(t, status, list[2].ID)
		_, metrics := x.ask("admin", "GET /metrics", "")
		assert.Contains(t, metrics, fmt.Sprintf("meros_master_backup_last_timestamp_seconds %g", float64(list[2].Taken.Unix())))
		assert.NotContains(t, x.problemsText(), "backup-")

		place.refuse("delete")
		require.Len(t, place.after(time.Minute), 4)
		assert.Contains(t, x.problemsText(), "backup-cleanup-failed")
		place.set(nil)
		require.Len(t, place.after(time.Minute), 3)
		assert.NotContains(t, x.problemsText(), "backup-")
	})
}

func TestBackups_FailuresAreProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{Every: time.Minute})})
		require.Len(t, place.after(time.Second), 1)

		place.refuse("put")
		_, err := x.m.Backup(t.Context())
		require.ErrorContains(t, err, "access denied")
		assert.Regexp(t, "access denied[^}]+backup-failed", x.problemsText())
		assert.NotContains(t, x.problemsText(), "backup-late")
		require.Len(t, place.after(2*time.Minute), 1)
		assert.Contains(t, x.problemsText(), "backup-late")

		place.set(func(ctx context.Context, _, _ string) error {
			<-ctx.Done()
			return ctx.Err()
		})
		require.Len(t, place.after(12*time.Minute), 1)
		assert.Contains(t, x.problemsText(), "no progress for 10m")

		place.set(nil)
		require.Greater(t, len(place.after(12*time.Minute)), 1)
		assert.NotContains(t, x.problemsText(), "backup-")
	})
}

func TestBackups_FollowARevokedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		token, err := x.m.CreateToken(t.Context(), pki.TokenSpec{Principal: "leaked", Groups: []string{"viewer"}})
		require.NoError(t, err)
		require.Equal(t, "schedule", reasons(place.after(time.Minute)))
		require.NoError(t, x.m.RevokeToken(t.Context(), token.ID))
		require.Equal(t, "schedule change", reasons(place.after(time.Minute)))
	})
}

// The answer begins before a slow backup has ended, so that a client can bound silence.
func TestBackups_SlowRequestShowsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		place.after(time.Second)
		place.set(func(context.Context, string, string) error {
			time.Sleep(1500 * time.Millisecond)
			return errors.New("access denied")
		})
		status, answer := x.ask("admin", "POST /backups", "")
		assert.Equal(t, http.StatusOK, status)
		assert.Regexp(t, `^\n\{"error":".*access denied"\}`, answer)
		place.set(nil)
	})
}

func TestBackups_ForeignPlaceIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		first := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{})})
		before := place.after(time.Second)
		second := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{Keep: 1})})
		_, err := second.m.Backup(t.Context())
		require.ErrorIs(t, err, backup.ErrForeign)
		assert.Regexp(t, before[0].ClusterID+"[^}]+backup-failed", second.problemsText())
		assert.Equal(t, before, place.after(time.Minute))
		assert.NotContains(t, first.problemsText(), "backup-")
	})
}

func (s *secured) storeFile(content string) (ref string, key string) {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	status, answer := s.ask("admin", "PUT /filestore/sha256/"+digest, content)
	require.Equal(s.t, http.StatusOK, status, answer)
	return answer, digest
}

func TestBackups_HavePinnedFilesAndListVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, store := newBackupPlace(t), t.TempDir()
		secretKey := offer.Secret(strings.Repeat("k", 32))
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{}), Files: filestore.Dir(store), SecretKeys: []offer.Secret{secretKey}})
		p := x.dial("admin")
		id := p.subscribe(offer.Framework{Name: "f", Roles: []string{"db"}, FailoverTimeout: time.Hour})
		disk := resource.Must("disk(db):100")[0]
		disk.Volume = &resource.Volume{ID: "data", ContainerPath: "data"}
		x.dial("slave").register(offer.Slave{Hostname: "db-host", Resources: resource.Must("cpus:1;mem:64").Add(resource.Resources{disk})})

		place.after(time.Second) // for a fresh view of the slaves
		pinned, digest := x.storeFile("pinned")
		x.storeFile("unused")
		x.m.PutInStore(t, id, "job", []byte(pinned))
		info, err := x.m.Backup(t.Context())
		require.NoError(t, err)
		assert.Equal(t, [2]int64{1, 6}, [2]int64{info.Files, info.FileBytes})

		report, err := backup.Verify(t.Context(), place, "", place.key)
		require.NoError(t, err)
		require.Len(t, report.Volumes, 1)
		assert.Equal(t, "data db-host 100", fmt.Sprint(report.Volumes[0].ID, " ", report.Volumes[0].Hostname, " ", report.Volumes[0].MiB))
		assert.Equal(t, masterAddress, report.Masters[0].Address)
		opened, err := backups.Open(t.Context(), place, info, place.key)
		require.NoError(t, err)
		assert.Equal(t, [][]byte{secretKey}, opened.SecretKeys)
		restored := t.TempDir()
		require.NoError(t, opened.RestoreFiles(t.Context(), filestore.Dir(restored), info.ClusterID, nil))
		paths, _ := filepath.Glob(filepath.Join(restored, info.ClusterID, "*", digest))
		require.Len(t, paths, 1)

		place.set(func(_ context.Context, verb, key string) error {
			assert.NotContains(t, key, "/files/", "%s of a file that has a copy", verb)
			return nil
		})
		_, err = x.m.Backup(t.Context())
		require.NoError(t, err)
		place.set(nil)

		damaged, digest := x.storeFile("intact")
		x.m.PutInStore(t, id, "other", []byte(damaged))
		paths, _ = filepath.Glob(filepath.Join(store, info.ClusterID, "*", digest))
		require.NoError(t, os.WriteFile(paths[0], []byte("rotten"), 0o600))
		info, err = x.m.Backup(t.Context())
		require.NoError(t, err, "the state is backed up nevertheless")
		assert.Equal(t, int64(1), info.FilesMissing)
		assert.Regexp(t, digest+"[^}]+backup-incomplete", x.problemsText())

		require.NoError(t, os.WriteFile(paths[0], []byte("intact"), 0o600))
		list := place.after(2 * time.Minute)
		assert.Equal(t, "retry 2", fmt.Sprint(list[len(list)-1].Reason, " ", list[len(list)-1].Files))
		assert.NotContains(t, x.problemsText(), "backup-")
	})
}

// A discardingPlace has no pool of buffers, which the race detector would keep emptying.
type discardingPlace struct{ filestore.Dir }

func (discardingPlace) Put(_ context.Context, _ string, _ int64, r io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, r, make([]byte, 64<<10))
	return err
}

func TestBackups_MemoryDoesNotFollowTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: master.Backups{Place: discardingPlace{place.Dir}, Keys: place.key.Public()}})
		id := x.dial("admin").subscribe(offer.Framework{Name: "f", FailoverTimeout: time.Hour})
		value := make([]byte, 64<<10)
		for i := range 512 {
			x.m.PutInStore(t, id, fmt.Sprint(i), value)
		}
		place.after(time.Second)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		info, err := x.m.Backup(t.Context())
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		require.Greater(t, info.StateBytes, int64(32<<20))
		assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(8<<20))
	})
}

func TestBackups_NewLeaderContinuesTheSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, c := newBackupPlace(t), newTrio(t)
		c.backups = place.settings(master.Backups{Every: 30 * time.Second})
		c.StartAll()
		defer c.StopAll()
		first := c.Leader()
		require.Len(t, place.after(10*time.Second), 1)
		_, err := c.Masters[(first+1)%3].Backup(t.Context())
		require.ErrorIs(t, err, offer.Refuse(offer.ReasonNotLeader, ""))

		c.Stop(first)
		c.Leader()
		require.Len(t, place.after(5*time.Second), 1)
		list := place.after(25 * time.Second)
		require.Len(t, list, 2)
		assert.Equal(t, list[0].Series, list[1].Series)
		assert.InDelta(t, 30, list[1].Taken.Sub(list[0].Taken).Seconds(), 1)
		report, err := backup.Verify(t.Context(), place, "", place.key)
		require.NoError(t, err)
		assert.Len(t, report.Masters, 3)
	})
}

func TestBackups_LeaderWithoutAPlaceIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, c := newBackupPlace(t), newTrio(t)
		c.Start(0)
		c.Start(1)
		leader := c.Masters[c.Leader()]
		c.backups = place.settings(master.Backups{})
		c.Start(2)
		defer c.StopAll()
		_, err := leader.Backup(t.Context())
		require.ErrorContains(t, err, "--backup")
		assert.Empty(t, place.after(80*time.Second))
		assert.Contains(t, leader.ProblemCodes(), "backup-unconfigured")

		require.NoError(t, leader.Transfer(t.Context(), c.Peers[2].ID))
		assert.Len(t, place.after(10*time.Second), 1)
		assert.NotContains(t, c.Masters[2].ProblemCodes(), "backup-unconfigured")
	})
}

func TestBackups_SeriesAcrossRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := newBackupPlace(t)
		x := newSecured(t, nil, master.Config{Backups: place.settings(master.Backups{Keep: 1, KeepDays: -1})})
		original := place.after(time.Second)
		x.m.RestoreInPlace(t)
		list := place.after(time.Second)
		require.Len(t, list, 2)
		assert.Equal(t, original[0], list[0], "it is of another series, and stays")
		assert.NotEqual(t, list[0].Series, list[1].Series)

		release := x.m.PutOnHold(t)
		for range 2 {
			_, err := x.m.Backup(t.Context())
			require.NoError(t, err)
		}
		require.Equal(t, "schedule schedule request request", reasons(place.after(time.Second)))
		release()
		_, err := x.m.Backup(t.Context())
		require.NoError(t, err)
		require.Equal(t, "schedule schedule request", reasons(place.after(time.Second)))
	})
}

func TestBackups_Validate(t *testing.T) {
	place := newBackupPlace(t)
	for want, settings := range map[string]master.Backups{
		"Place nil":           {Keys: place.key.Public()},
		"Keys: 0 keys":        {Place: place},
		"Keys: a private key": {Place: place, Keys: []string{string(place.key.Text())}},
		"Every 1ms":           place.settings(master.Backups{Every: time.Millisecond}),
		"Keep 1001":           place.settings(master.Backups{Keep: 1001}),
	} {
		err := master.Config{Election: election.Standalone(), Listen: masterAddress, Backups: settings}.Validate()
		assert.ErrorContains(t, err, "Config.Backups."+want)
	}
}
