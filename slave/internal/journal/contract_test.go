package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func openIdleJournal(t *testing.T) *Journal {
	j, _, err := Open(filepath.Join(t.TempDir(), "journal"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = j.Close() })
	return j
}

func TestJournal_CallsBackInOrder(t *testing.T) {
	t.Parallel()
	j := openIdleJournal(t)
	var calls []string
	j.BeforeWrite = func() { calls = append(calls, "before") }
	j.OnTimed = func(time.Duration) { calls = append(calls, "timed") }
	j.OnFlushed = func(records []slavecore.Record) { calls = append(calls, fmt.Sprint("flushed ", len(records))) }
	j.OnDone = func(token uint64, err error) { calls = append(calls, fmt.Sprint("done ", token, " ", err)) }
	j.Enqueue(Item{Token: 1, Records: someRecords(1)}, Item{Token: 2, Records: someRecords(2)})
	j.Replace(someRecords(1))
	j.Enqueue(Item{Token: 3, Records: someRecords(1)})

	go j.Run()
	require.NoError(t, j.Stop())

	require.Equal(t, []string{"before", "timed", "flushed 3", "done 2 <nil>", "before", "timed", "flushed 1", "done 3 <nil>"}, calls)
	size, base, compactions := j.Sizes()
	info, err := os.Stat(j.path)
	require.NoError(t, err)
	require.Equal(t, info.Size(), size, "a stop removes the padding")
	require.Less(t, base, size)
	require.EqualValues(t, 2, compactions, "with the one of Open")
	require.ErrorIs(t, j.Close(), os.ErrClosed)
	require.ErrorIs(t, j.end.Close(), os.ErrClosed)
}

func TestJournal_OnlyLazyItemsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, _ := runJournal(t, filepath.Join(t.TempDir(), "journal"))
		for i, records := range [][]slavecore.Record{acknowledgement(), someRecords(1), acknowledgement()} {
			synctest.Wait()
			start := time.Now()
			j.Enqueue(Item{Token: uint64(i), Records: records, Lazy: i != 1})
			require.NoError(t, j.answered(t, uint64(i)))
			require.Equal(t, []time.Duration{lazyDelay, 0, lazyDelay}[i], time.Since(start))
		}
		require.NoError(t, j.Stop())
	})
}

func TestJournal_AFailedCompactionLeavesTheOldFile(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
		j := openIdleJournal(t)
		require.NoError(t, j.write(someRecords(3)))
		j.open = func(path string, flag int) (journalFile, error) {
			f, err := openDataFile(path, flag)
			return brokenFile{f, cause}, err
		}

		_, failure := j.writeBatch([]Item{{replace: true}}, nil)

		loaded, err := Load(j.path)
		require.NoError(t, err)
		require.Equal(t, someRecords(3), loaded.Records)
		require.NoFileExists(t, j.path+".new")
		if cause == syscall.EIO {
			require.ErrorIs(t, failure, cause)
			continue
		}
		require.NoError(t, failure)
		size, base, compactions := j.Sizes()
		require.Equal(t, size, base, "the next attempt waits until the file has doubled")
		require.EqualValues(t, 2, compactions)
	}
}

// Open rewrites the journal, or without room for that writes it again in place.
func TestOpen_DropsATornTailAndMarksTheEnd(t *testing.T) {
	t.Parallel()
	for _, inPlace := range []bool{false, true} {
		_, path := flushedJournal(t)
		flushed, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, append(flushed, "torn"...), 0o600))
		require.NoError(t, os.WriteFile(path+endSuffix, encodeEnd(0), 0o600))
		if inPlace {
			require.NoError(t, os.Mkdir(path+".new", 0o700))
		}

		j, _, err := Open(path)
		require.NoError(t, err)
		require.NoError(t, j.Close())

		loaded, err := Load(path)
		require.NoError(t, err)
		require.Zero(t, loaded.TornBytes)
		require.NoError(t, os.Truncate(path, int64(len(loaded.intact)-1)))
		_, err = Load(path)
		require.ErrorContains(t, err, "damaged or truncated")
	}
}

func TestOpen_RefusesFilesThatItCannotUse(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{"", endSuffix} {
		path := filepath.Join(t.TempDir(), "journal")
		require.NoError(t, os.Mkdir(path+suffix, 0o700))
		_, _, err := Open(path)
		require.ErrorIs(t, err, syscall.EISDIR)
	}
	_, _, err := Open(filepath.Join(t.TempDir(), "missing", "journal"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestReadJournal_RefusesAWholeBlockOfBadRecords(t *testing.T) {
	t.Parallel()
	good, _ := blocks(t, 1)
	withLength := func(n uint32) []byte { return append(binary.BigEndian.AppendUint32(nil, n), 0xff) }
	for want, body := range map[string][]byte{
		"3 bytes are left for a record's length": {0, 0, 0},
		"a record of 2 bytes where 1 are left":   withLength(2),
		"record: ":                               withLength(1),
	} {
		file := slices.Concat(good, body)
		closeBlock(file[len(journalMagic):], int64(len(journalMagic)))
		_, _, err := readJournal(file)
		require.ErrorContains(t, err, fmt.Sprintf("offset %d: %s", len(good), want))
	}
}

func TestJournal_HoldsNoSecret(t *testing.T) {
	t.Parallel()
	secret := []offer.Volume{{ContainerPath: "key", Secret: []byte("sesame")}}
	executor := offer.Executor{ID: "e", Volumes: secret}
	launch := func(task offer.Task) slavecore.Record {
		return &slavecore.Launched{Framework: &offer.Framework{ID: "f"}, Task: &task}
	}
	records := []slavecore.Record{launch(offer.Task{ID: "t", Volumes: secret}), launch(offer.Task{ID: "t", Executor: &executor}),
		&slavecore.ExecutorStarted{Executor: executor}}
	j := openIdleJournal(t)

	require.NoError(t, j.write(records))

	loaded, err := Load(j.path)
	require.NoError(t, err)
	require.NotContains(t, string(loaded.intact), "sesame")
	for i, r := range records {
		require.True(t, HoldsSecrets(r), "the core keeps its own record %d", i)
		require.False(t, HoldsSecrets(loaded.Records[i]), i)
	}
	require.False(t, HoldsSecrets(launch(offer.Task{Volumes: []offer.Volume{{ContainerPath: "plain"}}})))
}

func TestReservationBackup_FollowsWhatWasMadeAtRunTime(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	b := &ReservationBackup{Path: filepath.Join(t.TempDir(), "reservations"), Log: slog.New(slog.NewTextHandler(&log, nil))}
	static := resource.Must("disk(db):64")
	reserved, reserveErr := resource.Must("disk:64").Reserve(resource.Reservation{Type: resource.Dynamic, Role: "db"})
	volume, volumeErr := static.WithVolume(resource.Volume{ID: "v", ContainerPath: "data"})
	require.NoError(t, errors.Join(reserveErr, volumeErr))
	total := func(rs resource.Resources) { b.Update([]slavecore.Record{&slavecore.Resources{Total: rs}}) }

	b.Update([]slavecore.Record{&slavecore.Registered{Slave: offer.Slave{ID: "s", Resources: static}}})
	_, restored, err := b.Restore(nil)
	require.NoError(t, err)
	require.False(t, restored)
	require.Empty(t, log.String())

	for _, want := range []resource.Resources{reserved, volume} {
		total(want)
		records, restored, err := b.Restore(someRecords(1))
		require.NoError(t, err)
		require.True(t, restored)
		require.True(t, want.Equal(records[0].(*slavecore.Registered).Slave.Resources))
		require.Equal(t, someRecords(1), records[1:])
	}
	require.Contains(t, log.String(), "the journal is lost")

	total(static)
	require.NoFileExists(t, b.Path)

	require.NoError(t, os.MkdirAll(b.Path+"/obstacle", 0o700))
	for _, rs := range []resource.Resources{static, volume} {
		log.Reset()
		total(rs)
		require.Contains(t, log.String(), "failed to back up")
	}
	_, _, err = b.Restore(nil)
	require.ErrorIs(t, err, syscall.EISDIR)

	log.Reset()
	b.Update(someRecords(1))
	require.Empty(t, log.String(), "other records cause no write")
}

func TestRedateLaunches_TrustsOnlyPlausibleUptimes(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_700_000_000, 0)
	recorded := now.Add(-time.Minute)
	for uptime, want := range map[time.Duration]time.Time{
		0:                            recorded,
		time.Hour + 1:                recorded,
		59*time.Minute + time.Second: recorded, // within the precision of the clocks
		time.Hour:                    now,
	} {
		launch := &slavecore.Launched{At: recorded, Uptime: uptime}
		RedateLaunches([]slavecore.Record{&slavecore.Boot{ID: "boot"}, launch}, "boot", now, time.Hour)
		require.Equal(t, want, launch.At, uptime)
	}
}

func TestJournal_KeepsNoLargeBuffer(t *testing.T) {
	t.Parallel()
	j := openIdleJournal(t)
	records := someRecords(1)
	records[0].(*slavecore.Launched).Task.Data = make([]byte, maxKeptBuffer)

	require.NoError(t, j.write(records))

	require.LessOrEqual(t, cap(j.buf), maxKeptBuffer)
}
