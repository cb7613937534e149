package backupwriter

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/duty"
)

// A slowArchive has archived lists, and takes a second to say so of each.
type slowArchive struct {
	filestore.Dir
	lists int
}

func (a slowArchive) List(_ context.Context, prefix string, found func(string, int64)) error {
	for i := range a.lists {
		found(fmt.Sprintf("%s20260101T000000Z-aaaaaa/20260101T000000Z-%06x", prefix, i), 1)
	}
	return nil
}

func (slowArchive) Get(ctx context.Context, _ string, _ int64) (io.ReadCloser, error) {
	if !retry.Sleep(ctx, time.Second) {
		return nil, ctx.Err()
	}
	return nil, filestore.ErrArchived
}

func TestCheckPlace_ReadsASlowPlaceToItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place := slowArchive{Dir: filestore.Dir(t.TempDir()), lists: 2 * int(probeTimeout/time.Second)}
		w := &backupWriter{term: new(duty.Term), cfg: Settings{Place: place}, series: backupSeries{Place: place.String()}}
		w.checkPlace(t.Context())
		require.Len(t, w.listing.Unreadable, place.lists)
	})
}
