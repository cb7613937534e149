package s3

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

// testBackups is a part of TestRealServer, whose server takes long to start.
func testBackups(t *testing.T, bucket filestore.Store) {
	ctx, stop := context.WithCancel(t.Context())
	key, err := backup.NewKey()
	require.NoError(t, err)
	m, err := master.New(master.Config{Election: election.Standalone(), Listen: "127.0.0.1:0",
		Backups: master.Backups{Place: bucket, Keys: key.Public(), Keep: 1, KeepDays: -1}})
	require.NoError(t, err)
	ended := make(chan error)
	go func() { ended <- m.Run(ctx) }()
	count := func(prefix string) (n int) {
		require.NoError(t, bucket.List(t.Context(), prefix, func(string, int64) { n++ }))
		return n
	}
	testenv.Eventually(t, "the first backup is in the bucket", func() bool { return count("backups/") == 1 })
	var last backup.Info
	for range 2 {
		last, err = m.Backup(ctx)
		require.NoError(t, err)
	}
	testenv.Eventually(t, "the older requested one is deleted", func() bool { return count("backups/") == 2 && count("data/") == 4 })
	stop()
	require.NoError(t, <-ended)
	report, err := backup.Verify(t.Context(), bucket, "", key)
	require.NoError(t, err)
	require.Equal(t, last, report.Info)

	restored, err := master.Restore(t.Context(), master.Config{Advertise: "127.0.0.1:5050"}, master.RestoreOptions{From: bucket, Key: key},
		master.RestoreTarget{Seed: func(context.Context, uint64, election.Snapshot) error { return nil }})
	require.NoError(t, err)
	require.Equal(t, last, restored.Backup)
	require.Equal(t, 1, count("restores/"))

	requireLargeFileInBackup(t, bucket, key, last)

	absent, err := New(Config{Bucket: "absent", Endpoint: "http://127.0.0.1:8333", AccessKey: "made-up", SecretKey: offer.Secret("also-made-up")})
	require.NoError(t, err)
	_, err = backup.List(t.Context(), absent)
	require.Error(t, err, "a missing bucket is not an empty place")
}

type emptyState struct{}

func (emptyState) WriteTo(io.Writer) (int64, error) { return 0, nil }

// requireLargeFileInBackup adds two backups with a file of several parts, and then truncates its copy.
func requireLargeFileInBackup(t *testing.T, bucket filestore.Store, key backup.Key, info backup.Info) {
	ctx := t.Context()
	recipients, err := backups.ParseRecipients(key.Public())
	require.NoError(t, err)
	content, opened := make([]byte, partSize+100), 0
	file := backups.File{Key: strings.Repeat("a", 16) + "/" + strings.Repeat("b", 64), Size: int64(len(content))}
	file.Open = func() (io.ReadCloser, int64, error) {
		opened++
		return io.NopCloser(bytes.NewReader(content)), file.Size, nil
	}
	for range 2 {
		info.Index++
		w := backups.NewWriter(bucket, recipients, []byte("salt"), info)
		require.NoError(t, w.WriteState(ctx, emptyState{}))
		require.NoError(t, w.AddFiles(ctx, nil, file))
		_, err = w.Finish(ctx, backups.Head{})
		require.NoError(t, err)
	}
	require.Equal(t, 1, opened)
	report, err := backup.Verify(ctx, bucket, "", key)
	require.NoError(t, err)
	require.Equal(t, file.Size, report.FileBytes)

	var copied string
	require.NoError(t, bucket.List(ctx, "data/"+info.Series+"/files/", func(key string, _ int64) { copied = key }))
	whole, err := bucket.Get(ctx, copied, 0)
	require.NoError(t, err)
	defer whole.Close()
	require.NoError(t, bucket.Put(ctx, copied, 100_000, io.LimitReader(whole, 100_000)))
	_, err = backup.Verify(ctx, bucket, "", key)
	require.ErrorIs(t, err, backup.ErrDamaged)
	require.NoError(t, bucket.Delete(ctx, copied))
	_, err = backup.Verify(ctx, bucket, "", key)
	require.ErrorContains(t, err, copied+" is missing")
}
