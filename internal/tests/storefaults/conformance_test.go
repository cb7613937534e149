//go:build integration

package storefaults

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

var errDisk = errors.New("input/output error")

// Each case begins with a leader that has stored one definition. Afterwards that definition must
// still be there, and the framework must take another.
func TestStoreFaults(t *testing.T) {
	cluster := clustertest.Start(t, clustertest.Config{})
	cases := map[string]func(*trial){
		"load-busy":             loadIsRepeated(store.ErrBusy),
		"load-refused":          lastingRefusalIsAProblem,
		"load-fenced":           loadIsRepeated(store.ErrFenced),
		"load-closed":           loadEndsRun(store.ErrClosed),
		"load-broken":           loadEndsRun(errDisk),
		"commit-busy":           commitIsSurvived(fault{commit: store.ErrBusy}),
		"commit-fenced":         commitIsSurvived(fault{commit: store.ErrFenced}),
		"commit-fenced-applied": commitIsSurvived(fault{commit: store.ErrFenced, applied: true}),
		"commit-full":           fullStoreRefuses,
		"commit-closed":         commitEndsRun(fault{commit: store.ErrClosed}),
		"commit-broken":         commitEndsRun(fault{commit: errDisk}),
		"commit-broken-applied": commitEndsRun(fault{commit: errDisk, applied: true}),
	}
	for kind, create := range frameworks {
		for name, play := range cases {
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				x := &trial{T: t, create: create, cfg: cluster.Framework(kind + "-" + name), store: &faultyStore{Store: store.Memory()}}
				x.cfg.StandBy = true
				x.master = cluster.Node(0).Handler()
				x.start()
				x.await("the first definition", func() bool { return x.define(x.ctx, "before") == nil })

				play(x)

				x.await("the last definition", func() bool { return x.define(x.ctx, "after") == nil })
				require.True(t, x.has(x.ctx, "before"))
				require.Equal(t, x.store.holdsVictim(), x.has(x.ctx, victim), "the leader and its store disagree")
				require.Zero(t, x.store.inject(fault{}), "the fault never struck")
				require.NoError(t, x.stop())
			})
		}
	}
}

func loadIsRepeated(err error) func(*trial) {
	return func(x *trial) { x.restartWith(fault{list: err}) }
}

func lastingRefusalIsAProblem(x *trial) {
	why := "no reads for " + x.cfg.Name
	listed := func() bool {
		w := httptest.NewRecorder()
		x.master.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/problems", nil))
		require.Equal(x, http.StatusOK, w.Code)
		return strings.Contains(w.Body.String(), why)
	}
	x.restartWith(fault{list: offer.Refuse(offer.ReasonInternal, why), lasting: true})
	x.await("the problem", listed)
	x.store.inject(fault{})
	x.await("the end of the problem", func() bool { return !listed() })
}

func loadEndsRun(err error) func(*trial) {
	return func(x *trial) {
		x.restartWith(fault{list: err})
		require.ErrorIs(x, x.wait(), err)
		x.start()
	}
}

// A framework may repeat the commit itself or leave that to its caller.
func commitIsSurvived(f fault) func(*trial) {
	return func(x *trial) {
		x.store.inject(f)
		if x.define(x.ctx, victim) == nil {
			require.True(x, x.store.holdsVictim(), "confirmed, but not stored")
		}
	}
}

func fullStoreRefuses(x *trial) {
	x.store.inject(fault{commit: store.ErrFull, lasting: true})
	require.ErrorContains(x, x.define(x.ctx, victim), "full")
	x.store.inject(fault{})
	require.False(x, x.has(x.ctx, victim))
}

func commitEndsRun(f fault) func(*trial) {
	return func(x *trial) {
		x.store.inject(f)
		require.Error(x, x.define(x.ctx, victim))
		require.ErrorIs(x, x.wait(), f.commit)
		require.Equal(x, f.applied, x.store.holdsVictim())
		x.start()
	}
}

// A trial runs instances of one framework on one store, one after the other.
type trial struct {
	*testing.T
	create constructor
	master http.Handler
	cfg    framework.Config
	store  *faultyStore

	instance
	ctx    context.Context // ends with the instance
	cancel func()
	wait   func() error // returns the result of its run
}

func (x *trial) start() {
	in := x.create(x.T, x.cfg, x.store)
	ctx, cancel := context.WithTimeout(x.Context(), time.Minute)
	ended := make(chan struct{})
	var result error
	go func() {
		defer close(ended)
		defer cancel()
		result = in.run(ctx)
	}()
	x.Cleanup(func() { <-ended })
	x.instance = in
	x.ctx, x.cancel = ctx, cancel
	x.wait = func() error {
		<-ended
		return result
	}
}

func (x *trial) stop() error {
	x.cancel()
	return x.wait()
}

func (x *trial) restartWith(f fault) {
	require.NoError(x, x.stop())
	x.store.inject(f)
	x.start()
}

// await fails at once if the instance ends.
func (x *trial) await(what string, cond func() bool) {
	testenv.Eventually(x.T, what, func() bool { return cond() || x.ctx.Err() != nil })
	if x.ctx.Err() != nil {
		x.Fatalf("the instance ended before %s: %v", what, x.wait())
	}
}
