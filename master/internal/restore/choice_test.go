package restore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/storage/backups"
)

// The restored cluster began at hour 100, and has deleted all its backups but that of hour 200.
func TestCheckOverlap(t *testing.T) {
	at := func(hour int64) time.Time { return time.Unix(3600*hour, 0) }
	newest := backups.Info{ID: "restored", Series: backups.NewName(at(100)), Taken: at(200)}
	for _, c := range []struct {
		originalEnded int64
		named         string
		refused       bool
		warnings      int
	}{
		{originalEnded: 100},
		{originalEnded: 101, warnings: 1},
		{originalEnded: 175, warnings: 1},
		{originalEnded: 176, refused: true},
		{originalEnded: 900, refused: true},
		{originalEnded: 900, named: newest.ID},
	} {
		original := backups.Info{ID: "original", Series: backups.NewName(at(0)), Taken: at(c.originalEnded)}
		r := &restoration{opts: Options{Backup: c.named}, listing: backups.Listing{Backups: []backups.Info{original, newest}}}
		if err := r.checkOverlap(newest); c.refused {
			require.ErrorContains(t, err, "backup original", c)
		} else {
			require.NoError(t, err, c)
		}
		require.Len(t, r.result.Warnings, c.warnings, c)
	}
}

func TestFromBackup_WarnsOfANewerUnfinishedBackup(t *testing.T) {
	withLostCluster(t, func(t *testing.T, c *lostCluster) {
		abandon := func() string {
			info := c.backUp()
			require.NoError(t, c.place.Delete(t.Context(), "backups/"+info.Series+"/"+info.ID))
			return info.ID
		}
		abandon()
		chosen := c.backUp()
		c.requireRestored()

		unfinished := abandon()
		result := c.requireRestored("the newer backup " + unfinished + " is unfinished")
		require.Contains(t, result.Warnings[0], "backup "+chosen.ID+" is 1h0m0s old, has 0 files")

		c.opts.Backup = chosen.ID
		c.requireRestored()
	})
}
