package store_test

import (
	"context"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/leader"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/store/storetest"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

// inCluster subscribes a framework that does nothing but to store.
func inCluster(t *testing.T, cfg framework.Config) store.Store {
	t.Helper()
	s := store.InCluster()
	cfg.Name, cfg.Masters = "storing", []string{"m:5050"}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- framework.Run(ctx, cfg, framework.Funcs{OnSubscribed: func(_ context.Context, session *framework.Session) error {
			store.Bind(s, session)
			return nil
		}})
	}()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
		_, err := store.Get(context.Background(), s, "a")
		require.ErrorIs(t, err, store.ErrClosed)
	})
	return s
}

func TestInCluster(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	_, stop := synccluster.RunMaster(t, master.Config{Election: election.Standalone(), Listen: "m:5050", Network: network})
	defer stop()
	storetest.Run(t, func(t *testing.T) store.Store { return inCluster(t, framework.Config{Network: network}) })
}

// TestNothingIsLostWhenMastersChange has clients use a store while its master ends and another one takes up its log, again and again.
func TestNothingIsLostWhenMastersChange(t *testing.T) {
	t.Parallel()
	network, dir := memtransport.New(), t.TempDir()
	begin := func() (stop func()) {
		_, stop = synccluster.RunMaster(t, master.Config{Election: election.Standalone(election.InDir(dir), election.SnapshotEvery(20)), Listen: "m:5050", Network: network})
		return stop
	}
	stop := begin()
	defer func() { stop() }()
	s := inCluster(t, framework.Config{Network: network})
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		storetest.Linearizable(ctx, t, s, 100)
	}()
	for turns := 0; ; turns++ {
		_, err := store.Put(context.Background(), s, "turns", nil, store.Any) // something has happened under this master
		require.NoError(t, err)
		if turns == 4 {
			<-done
			return
		}
		select {
		case <-done:
			require.Greater(t, turns, 1, "the clients were done before the masters changed")
			return
		default:
			stop()
			stop = begin()
		}
	}
}

func TestAMasterLimitsStores(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	_, stop := synccluster.RunMaster(t, master.Config{Election: election.Standalone(), Listen: "m:5050", Network: network, MaxStore: 1000, MaxStores: 1500})
	defer stop()
	put := func(s store.Store, key string, bytes int) error {
		_, err := store.Put(t.Context(), s, key, make([]byte, bytes), store.Any)
		return err
	}
	s, other := inCluster(t, framework.Config{Network: network}), inCluster(t, framework.Config{Network: network})
	require.NoError(t, put(s, "a", 900))
	require.ErrorIs(t, put(s, "b", 900), store.ErrFull, "more than one framework may have")
	require.ErrorIs(t, put(other, "a", 900), store.ErrFull, "more than all may have together")
	require.NoError(t, put(s, "a", 100))
	require.NoError(t, put(other, "a", 900))
}

// TestAFileKnowsWhoseStateItHas starts a program again and again, which is one framework.
func TestAFileKnowsWhoseStateItHas(t *testing.T) {
	t.Parallel()
	network, path := memtransport.New(), filepath.Join(t.TempDir(), "state.db")
	_, stop := synccluster.RunMaster(t, master.Config{Election: election.Standalone(), Listen: "m:5050", Network: network})
	defer stop()
	run := func() (id offer.FrameworkID) {
		s, err := store.Open(path)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cfg := framework.Config{Name: "mine", Masters: []string{"m:5050"}, Network: network}
		require.NoError(t, store.Run(ctx, s, cfg, framework.Funcs{OnSubscribed: func(_ context.Context, session *framework.Session) error {
			id = session.ID()
			s.Commit([]store.Change{{Key: "task"}}, func(_ uint64, err error) {
				require.NoError(t, err)
				cancel()
			})
			return nil
		}}, nil))
		require.NoError(t, s.Close())
		return id
	}
	first := run()
	require.Equal(t, first, run())
	require.Equal(t, first, run(), "the second one has written it down, too")
}

// TestMemoryAnswersWhenItsSessionHasEnded has a session end with a call on its way, and calls again before the next one.
func TestMemoryAnswersWhenItsSessionHasEnded(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	_, stop := synccluster.RunMaster(t, master.Config{Election: election.Standalone(), Listen: "m:5050", Network: network})
	defer stop()
	s := store.Memory()
	run := func(subscribed func(end func())) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cfg := framework.Config{Name: "mine", Masters: []string{"m:5050"}, Network: network}
		require.NoError(t, framework.Run(ctx, cfg, framework.Funcs{OnSubscribed: func(_ context.Context, session *framework.Session) error {
			store.Bind(s, session)
			subscribed(cancel)
			return nil
		}}))
	}
	var answers []error
	run(func(end func()) {
		s.Commit([]store.Change{{Key: "a"}}, func(_ uint64, err error) {
			answers = append(answers, err)
			s.Commit([]store.Change{{Key: "b"}}, func(_ uint64, err error) { answers = append(answers, err) })
			s.List("", func(_ []store.Entry, err error) {
				answers = append(answers, err)
				end()
				s.Commit([]store.Change{{Key: "c"}}, func(_ uint64, err error) { answers = append(answers, err) })
			})
		})
	})
	require.Len(t, answers, 4, "each is answered before Run returns")
	run(func(end func()) {
		end()
		s.Commit([]store.Change{{Key: "d"}}, func(_ uint64, err error) { answers = append(answers, err) })
	})
	require.Len(t, answers, 5)
	require.ErrorIs(t, answers[4], store.ErrClosed)
	_, err := store.Get(t.Context(), s, "a")
	require.ErrorIs(t, err, store.ErrClosed)
	run(func(end func()) {
		s.List("", func(entries []store.Entry, err error) {
			require.NoError(t, err)
			require.Equal(t, "a", entries[0].Key)
			end()
		})
	})
}

// TestAnInstanceThatIsReplacedIsFenced has two sessions of one id: the later one counts, and the store knows no other.
func TestAnInstanceThatIsReplacedIsFenced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		_, stop := synccluster.RunMaster(t, master.Config{Election: election.Standalone(), Listen: "m:5050", Network: network})
		defer stop()
		cfg := framework.Config{Name: "twice", Masters: []string{"m:5050"}, Network: network}
		first, second := store.InCluster(), store.InCluster()
		ids := make(chan offer.FrameworkID, 2)
		run := func(cfg framework.Config, s store.Store) (ended chan error, cancel func()) {
			ctx, cancel := context.WithCancel(context.Background())
			ended = make(chan error, 1)
			go func() {
				ended <- framework.Run(ctx, cfg, framework.Funcs{OnSubscribed: func(_ context.Context, session *framework.Session) error {
					store.Bind(s, session)
					ids <- session.ID()
					return nil
				}})
			}()
			return ended, cancel
		}
		replaced, cancel := run(cfg, first)
		defer cancel()
		cfg.ID = <-ids
		_, err := store.Put(t.Context(), first, "leader", []byte("first"), store.Any)
		require.NoError(t, err)
		confirm := func(s store.Store) error {
			answers := make(chan error, 10)
			for range cap(answers) { // some of them share an answer
				leader.Confirm(s, func(err error) { answers <- err })
			}
			err := <-answers
			for range cap(answers) - 1 {
				require.Equal(t, err, <-answers)
			}
			return err
		}
		require.NoError(t, confirm(first))
		ended, cancel := run(cfg, second)
		require.Equal(t, cfg.ID, <-ids)
		e, err := store.Get(t.Context(), second, "leader")
		require.NoError(t, err)
		require.Equal(t, "first", string(e.Value))
		var refusal *offer.Refusal
		require.ErrorAs(t, <-replaced, &refusal)
		require.Equal(t, offer.ReasonFrameworkConflict, refusal.Reason)
		_, err = store.Put(t.Context(), first, "leader", []byte("first again"), store.Any)
		require.ErrorIs(t, err, store.ErrFenced)
		require.ErrorIs(t, confirm(first), store.ErrFenced)
		require.NoError(t, confirm(second))
		cancel()
		require.NoError(t, <-ended)
	})
}

// TestAnotherProcessTakesOver kills the process that leads, without a word, and lets another one go on with what it had stored.
func TestAnotherProcessTakesOver(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	_, stop := synccluster.RunMaster(t, master.Config{Election: election.Standalone(election.InDir(filepath.Join(t.TempDir(), "m"))), Listener: ln})
	defer stop()
	first := startInstance(t, ln.Addr().String())
	require.Equal(t, uint64(0), first.leads(), "nobody has stored anything")
	second := startInstance(t, ln.Addr().String())
	answered := first.stored(20)
	killed := time.Now()
	first.kill()
	found := second.leads()
	t.Logf("the other process leads %v after the kill", time.Since(killed).Round(time.Millisecond))
	require.GreaterOrEqual(t, found, answered, "what was answered is there")
	require.Greater(t, second.stored(3), found)
}
