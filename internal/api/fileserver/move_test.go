package fileserver

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
)

// A distantDir takes a second for each file.
type distantDir struct{ filestore.Dir }

func (d distantDir) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	time.Sleep(time.Second)
	return d.Dir.Put(ctx, key, size, r)
}

func TestMove_CopiesOnlySmallFilesAtOnce(t *testing.T) {
	for size, want := range map[int]time.Duration{1: time.Second, backups.MaxSmallFile + 1: 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			from := filestore.Dir(t.TempDir())
			require.NoError(t, WriteMarker(t.Context(), from, "c"))
			for i := range byte(3) {
				data := bytes.Repeat([]byte{i}, size)
				key := "c/0123456789abcdef/" + files.HashBytes(files.KindFile, data).Digest
				require.NoError(t, from.Put(t.Context(), key, int64(size), bytes.NewReader(data)))
			}

			var reports [][2]int
			began := time.Now()
			moved, err := Move(t.Context(), from, distantDir{filestore.Dir(t.TempDir())}, func(done, total int) {
				reports = append(reports, [2]int{done, total})
			})
			require.NoError(t, err)
			assert.Equal(t, 3, moved.Files)
			assert.Equal(t, want+time.Second, time.Since(began), "with the marker")
			assert.Equal(t, [][2]int{{1, 3}, {2, 3}, {3, 3}}, reports)
		})
	}
}
