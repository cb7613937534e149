//go:build integration

package slips

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/volumecluster"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer"
)

// wholeIDSlips returns near misses of an ID, and names that only the command would resolve.
func wholeIDSlips(id string) []string {
	return []string{"", ".", "*", "/db", "db", "host1", id[:len(id)-1], id[:len(id)-2], id + "0", id + "\n", id + "/", " " + id,
		strings.ToUpper(id), id + "," + id, id + "&id=" + id, "x/../" + id, id + strings.Repeat("x", 600)}
}

func TestGoCalls_VolumesTakeOnlyWholeIDs(t *testing.T) {
	testenv.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		c := volumecluster.New(t)
		dial.Substitute = c.Dial
		c.Start()
		ctx, o := t.Context(), volumes.Options{Stop: true}
		id := c.StartApp("/db", "old")
		restored, err := c.Restore(ctx, id, c.Pack("new"), o)
		require.NoError(t, err)
		entry := restored.Replaced
		before := c.Contents()

		for _, slip := range wholeIDSlips(id) {
			assert.Error(t, errorOf(c.Save(ctx, slip, io.Discard, o)), "%q", slip)
			assert.Error(t, errorOf(c.Restore(ctx, slip, c.Pack("slip"), o)), "%q", slip)
			assert.Error(t, errorOf(c.Move(ctx, slip, volumecluster.Birch, o)), "%q", slip)
			assert.Error(t, errorOf(c.Recover(ctx, slip, entry, o)), "%q", slip)
			assert.Error(t, errorOf(c.Delete(ctx, slip, o)), "%q", slip)
		}
		for _, slip := range wholeIDSlips(entry) {
			assert.Error(t, errorOf(c.Save(ctx, slip, io.Discard, o)), "%q", slip)
			assert.Error(t, errorOf(c.Recover(ctx, id, slip, o)), "%q", slip)
		}
		for _, slip := range wholeIDSlips(string(volumecluster.Birch)) {
			assert.Error(t, errorOf(c.Move(ctx, id, offer.SlaveID(slip), o)), "%q", slip)
		}

		assert.Error(t, errorOf(c.Recover(ctx, entry, id, o)), "swapped")
		assert.Error(t, errorOf(c.Delete(ctx, entry, o)))
		assert.Error(t, errorOf(c.Delete(ctx, id, volumes.Options{On: volumecluster.Birch})))
		assert.Error(t, errorOf(c.Restore(ctx, id, c.Pack("slip"), volumes.Options{To: volumecluster.Birch})))
		assert.Error(t, errorOf(c.Restore(ctx, id, strings.NewReader(""), o)))
		assert.Error(t, errorOf(c.Restore(ctx, id, nil, o)))
		assert.Error(t, errorOf(c.Save(ctx, id, nil, o)))
		assert.Error(t, errorOf(volumes.New(nil, volumes.Config{}).Delete(ctx, id, o)))
		assert.Equal(t, before, c.Contents())

		assert.NoError(t, errorOf(c.Recover(ctx, id, entry, o)), "no slip has left a hold")
	})
}
