package master_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

// A bench is a provider whose machines are test slaves. Its first Create never answers.
type bench struct {
	c        *trio
	mu       sync.Mutex
	requests []pool.Request
	slaves   map[string]*synccluster.Process
}

func (*bench) List(context.Context, pool.Scope) ([]pool.Machine, error) { return nil, nil }

func (b *bench) Create(ctx context.Context, r pool.Request) (pool.Machine, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.requests = append(b.requests, r); len(b.requests) == 1 {
		b.mu.Unlock()
		<-ctx.Done()
		b.mu.Lock()
		return pool.Machine{}, ctx.Err()
	}
	s := newSlave(b.c.t, b.c.network, r.Key, r.Masters...)
	s.attributes, _ = offer.ParseAttributes(r.Attributes)
	b.slaves[r.Key] = synccluster.Start(b.c.t.Context(), func(ctx context.Context) error { s.run(ctx); return nil })
	return pool.Machine{Key: r.Key, ID: "i-1"}, nil
}

func (b *bench) Delete(_ context.Context, _ pool.Scope, m pool.Machine) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer delete(b.slaves, m.Key)
	return b.slaves[m.Key].Stop()
}

func (b *bench) count() (requests, slaves int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.requests), len(b.slaves)
}

// The leader stops during a call. The next one repeats it, and later removes the machine.
func TestPools_FailoverRepeatsTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		b := &bench{c: c, slaves: map[string]*synccluster.Process{}}
		c.providers = map[string]pool.Provider{"bench": b}
		c.StartAll()
		defer c.StopAll()
		first := c.Leader()
		ask := func(method, path, body string) (int, string) {
			w := httptest.NewRecorder()
			c.Masters[c.Leader()].Handler().ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
			return w.Code, w.Body.String()
		}
		const def = `{"provider":"bench","types":[{"name":"a","resources":"cpus:8;mem:8192","price":2}],"min":1,"max":2}`
		code, text := ask("PUT", "/pools/p", strings.Replace(def, "bench", "other", 1))
		assert.Equal(t, http.StatusBadRequest, code)
		assert.Contains(t, text, `provider \"other\": is not known`)
		_, text = ask("POST", "/pools/p/plan", def)
		assert.JSONEq(t, `{"add":[{"type":"a","count":1,"reason":"for the minimum of 1 machine"}],"remove":[],"cost_per_hour":2,"unserved":[]}`, text)
		c.await(func() bool { code, _ = ask("PUT", "/pools/p", "\ufeff"+def); return code == http.StatusOK })
		c.await(func() bool { n, _ := b.count(); return n == 1 })

		c.Stop(first)
		var got struct{ Pools []pool.Status }
		c.await(func() bool {
			code, text = ask("GET", "/pools", "")
			return json.Unmarshal([]byte(text), &got) == nil && code == http.StatusOK && got.Pools[0].Machines[0].State == pool.Idle
		})
		require.Len(t, b.requests, 2)
		assert.Equal(t, b.requests[0], b.requests[1])
		assert.Len(t, b.requests[0].Masters, 3)
		assert.Contains(t, got.Pools[0].Types[0].Resources, "cpus:4;")

		code, _ = ask("DELETE", "/pools/p", "")
		assert.Equal(t, http.StatusConflict, code)
		code, _ = ask("DELETE", "/pools/p?machines=drain", "")
		require.Equal(t, http.StatusOK, code)
		c.await(func() bool { _, text = ask("GET", "/pools", ""); return text == `{"pools":[]}` })
		_, slaves := b.count()
		assert.Zero(t, slaves)
	})
}

func TestPools_NoSlavesIsNoProblemWhileAPoolCanAddOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.providers = map[string]pool.Provider{"bench": &bench{}}
		at := c.StartAll()
		defer c.StopAll()
		leader := c.Leader()
		m := c.Masters[leader]
		require.Equal(t, []string{"no-slaves meros"}, c.problems(leader))
		def := pool.Pool{Name: "p", Provider: "bench", Max: 1, Types: []pool.Type{{Name: "a", Resources: "cpus:1;mem:64"}}}
		c.await(func() bool { return m.SetPool(t.Context(), def) == nil })
		require.Empty(t, c.problems(leader))

		// A pool does not excuse the loss of the other slaves.
		s := newSlave(t, c.network, "fixed", at...)
		fixed := synccluster.Start(t.Context(), func(ctx context.Context) error { s.run(ctx); return nil })
		c.await(func() bool { return s.id() != "" })
		require.NoError(t, fixed.Stop())
		c.await(func() bool { return slices.Contains(c.problems(leader), "no-slaves meros") })
		require.NoError(t, m.MarkGone(t.Context(), s.id()))
		c.await(func() bool { return len(c.problems(leader)) == 0 })

		require.NoError(t, m.DeletePool(t.Context(), "p", pool.IfEmpty))
		require.Equal(t, []string{"no-slaves meros"}, c.problems(leader))

		def.Min = 1 // and its machine never registers
		require.NoError(t, m.SetPool(t.Context(), def))
		require.Equal(t, []string{"no-slaves meros"}, c.problems(leader))
	})
}
