package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
)

// A fillablePlace refuses writes while it is full.
type fillablePlace struct {
	filestore.Dir
	full atomic.Bool
}

func (p *fillablePlace) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	if p.full.Load() {
		return errors.New("no space left")
	}
	return p.Dir.Put(ctx, key, size, r)
}

func TestBackups_FollowTheCA(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	key, err := backup.NewKey()
	require.NoError(t, err)
	place := &fillablePlace{Dir: filestore.Dir(t.TempDir())}
	all := newReplicas(t)[:1]
	all[0].cfg.Masters = all[0].cfg.Masters[:1]
	all[0].cfg.Backups = master.Backups{Place: place, Keys: key.Public()}
	leader, ctx := all.start().leader(), bounded(t)

	// savedRoots returns how many authorities each backup trusts, as digits. Their keys must be usable.
	savedRoots := func() (counts string) {
		list, err := backup.List(ctx, place)
		require.NoError(t, err)
		for _, info := range list {
			b, err := backups.Open(ctx, place, info, key)
			require.NoError(t, err)
			require.Equal(t, all[0].cfg.Masters, b.Names)
			var state ca.State
			require.NoError(t, json.Unmarshal(b.Head.Authority, &state))
			_, err = state.Rotate(b.Seal, b.Taken)
			require.NoError(t, err)
			counts += strconv.Itoa(len(state.Roots))
		}
		return counts
	}
	testenv.Eventually(t, "a backup has the CA", func() bool { return savedRoots() != "" })

	place.full.Store(true)
	require.NoError(t, leader.RotateCA(ctx))
	require.ErrorContains(t, leader.RetireCA(ctx, false), "no backup has the new CA yet")
	place.full.Store(false)
	testenv.Eventually(t, "the master has renewed, and the CA is retired", func() bool { return leader.RetireCA(ctx, false) == nil })
	testenv.Eventually(t, "the retirement is backed up unasked", func() bool { return strings.HasSuffix(savedRoots(), "21") })

	place.full.Store(true)
	require.NoError(t, leader.RotateCA(ctx))
	require.NoError(t, leader.RetireCA(ctx, true), "a stolen key cannot wait for the place")
}
