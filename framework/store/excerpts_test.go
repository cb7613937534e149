package store_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/leader"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

// An excerptStore has the optional methods that the launcher asks for.
type excerptStore interface {
	store.Store
	Admit([]store.Change, func(uint64, error))
	Fetch([]kvtable.Place, func([]kvtable.Excerpt, error))
	Outline(string, func(kvtable.Excerpt), func(error))
	Limits(func(kvtable.Excerpts))
}

// withMaster runs f in virtual time, with the configuration of a framework that reaches a master.
func withMaster(t *testing.T, f func(*testing.T, framework.Config)) {
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		_, stop := synccluster.RunMaster(t, master.Config{Election: election.Standalone(), Listen: "m:5050", Network: network, MaxStore: 32 << 20})
		defer stop()
		f(t, framework.Config{Name: "storing", Masters: []string{"m:5050"}, Network: network})
	})
}

func TestInCluster_ReadsExcerptsInPages(t *testing.T) {
	withMaster(t, func(t *testing.T, cfg framework.Config) {
		s := inCluster(t, cfg).(excerptStore)
		_, err := store.All(t.Context(), s, "")
		require.NoError(t, err)
		done := make(chan error)
		var keys []string
		var places []kvtable.Place
		for i := range store.MaxChanges + 1 { // more than one request may name
			keys = append(keys, fmt.Sprintf("k/%0500d", i))
			places = append(places, kvtable.Place{Key: keys[i], Offset: 1})
		}
		for rest := keys; len(rest) > 0; {
			var changes []store.Change
			for ; len(rest) > 0 && len(changes) < 500; rest = rest[1:] {
				changes = append(changes, store.Change{Key: rest[0], Value: []byte("value")})
			}
			s.Admit(changes, func(_ uint64, err error) { done <- err })
			require.NoError(t, <-done)
		}

		var outlined []string
		s.Outline("k/", func(x kvtable.Excerpt) { outlined = append(outlined, x.Key) }, func(err error) { done <- err })
		require.NoError(t, <-done)
		require.Equal(t, keys, outlined)

		var fetched []kvtable.Excerpt
		s.Fetch(append(places, kvtable.Place{Key: "missing"}), func(found []kvtable.Excerpt, err error) {
			fetched = found
			done <- err
		})
		require.NoError(t, <-done)
		require.Len(t, fetched, len(keys)+1)
		for i, key := range keys {
			require.Equal(t, key+"alue", fetched[i].Key+string(fetched[i].Head))
		}
		require.True(t, fetched[len(keys)].Missing)

		limit := make(chan int64)
		s.Limits(func(page kvtable.Excerpts) { limit <- page.Limit })
		require.EqualValues(t, 32<<20, <-limit)
	})
}

func TestServe_StandsByAfterATakeover(t *testing.T) {
	withMaster(t, func(t *testing.T, cfg framework.Config) {
		cfg.StandBy = true
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s, leads, served := store.InCluster(), make(chan error, 1), make(chan error)
		sessions, ended := 0, 0
		scheduler := framework.Funcs{OnSubscribed: func(ctx context.Context, session *framework.Session) error {
			store.Bind(s, session)
			sessions++
			if sessions == 1 {
				return store.ErrFenced
			}
			_, err := store.Get(ctx, s, "key")
			leads <- err
			return nil
		}}
		go func() { served <- store.Serve(ctx, s, cfg, scheduler, func() { ended++ }) }()

		require.ErrorContains(t, <-leads, "a blocking call in a handler")

		cancel()
		require.NoError(t, <-served)
		require.Equal(t, 2, ended)
		s.(excerptStore).Fetch([]kvtable.Place{{Key: "key"}}, func(_ []kvtable.Excerpt, err error) { leads <- err })
		require.ErrorIs(t, <-leads, store.ErrClosed)
	})
}

func TestServe_ReturnsOtherErrors(t *testing.T) {
	withMaster(t, func(t *testing.T, cfg framework.Config) {
		for standBy, failure := range map[bool]error{false: store.ErrFenced, true: store.ErrFull} {
			cfg.Name, cfg.StandBy = fmt.Sprint("standby-", standBy), standBy
			fails := framework.Funcs{OnSubscribed: func(context.Context, *framework.Session) error { return failure }}
			require.ErrorIs(t, store.Serve(t.Context(), store.Memory(), cfg, fails, nil), failure)
		}
		require.Error(t, store.Serve(t.Context(), store.Memory(), framework.Config{}, framework.Funcs{}, nil))
	})
	require.Equal(t, offer.NoFailoverTimeout, leader.DefaultFailoverTimeout(store.InCluster()))
	require.Equal(t, framework.DefaultStandByFailoverTimeout, leader.DefaultFailoverTimeout(store.Memory()))
}

func TestConfirm_FailsOnAClosedFile(t *testing.T) {
	s, confirmed := open(t, filepath.Join(t.TempDir(), "state.db")), make(chan error)
	require.NoError(t, s.Close())

	leader.Confirm(s, func(err error) { confirmed <- err })

	require.ErrorIs(t, <-confirmed, store.ErrClosed)
}

func TestGet_MayBlockInTheHandlerOfAnotherSession(t *testing.T) {
	withMaster(t, func(t *testing.T, cfg framework.Config) {
		s := inCluster(t, cfg)
		_, err := store.Put(t.Context(), s, "key", nil, store.Any)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		require.NoError(t, framework.Run(ctx, cfg, framework.Funcs{OnSubscribed: func(ctx context.Context, _ *framework.Session) error {
			_, err = store.Get(ctx, s, "key")
			cancel()
			return nil
		}}))

		require.NoError(t, err)
	})
}
