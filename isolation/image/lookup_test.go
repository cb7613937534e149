package image

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// As on Docker Hub, the tag names an index and every request needs a token.
func TestStore_AnArrayCostsOnePull(t *testing.T) {
	t.Parallel()
	const tasks = 20
	m := makeImage(nil, archive("a b"))
	m.manifest.Platform = &ocispec.Platform{OS: "linux", Architecture: runtime.GOARCH}
	m.manifest = m.add(ocispec.MediaTypeImageIndex, jsonOf(ocispec.Index{Manifests: []ocispec.Descriptor{m.manifest}}))
	var gets, heads atomic.Int64
	var refusesHead atomic.Bool
	allWaiting, proceed := context.WithCancel(t.Context())
	defer proceed()
	host := fakeRegistry(t, m, func(w http.ResponseWriter, r *http.Request, name string) bool {
		<-allWaiting.Done()
		switch {
		case name == "token":
			fmt.Fprint(w, `{"access_token":"granted"}`)
			return true
		case r.Header.Get("Authorization") == "":
			w.Header().Set("Www-Authenticate", `Bearer realm="http://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return true
		case r.Method == http.MethodHead && refusesHead.Load():
			w.WriteHeader(http.StatusMethodNotAllowed)
			return true
		case r.Method == http.MethodHead:
			heads.Add(1)
		case strings.Contains(r.URL.Path, "/manifests/"):
			gets.Add(1)
		}
		return false
	})
	s := newStore(t, func(c *StoreConfig) { c.Registries, c.LookupTimeout = []Registry{{Host: host}}, testenv.Timeout })
	launch := func(container string, policy offer.PullPolicy) {
		_, err := s.GetImage(t.Context(), container, offer.Image{Reference: host + "/x/y:v1", Pull: policy})
		assert.NoError(t, err)
	}
	var wg sync.WaitGroup
	for i := range tasks {
		wg.Go(func() { launch(fmt.Sprint(i), offer.PullDefault) })
	}
	testenv.Eventually(t, "all launches wait", func() bool {
		s.lookups.mu.Lock()
		defer s.lookups.mu.Unlock()
		q := s.lookups.queues[lookupKey{reference: host + "/x/y:v1"}]
		return q != nil && q.callers == tasks
	})
	proceed()
	wg.Wait()
	require.Equal(t, tasks, count(t, s, "refs"))
	require.EqualValues(t, 2, gets.Swap(0), "the index and the manifest")
	require.LessOrEqual(t, heads.Swap(0), int64(1))

	s, err := openStore(s.cfg)
	require.NoError(t, err)
	launch("restarted", offer.PullDefault)
	launch("always", offer.PullAlways)
	require.Zero(t, gets.Load())
	require.EqualValues(t, 2, heads.Load())

	refusesHead.Store(true)
	launch("without HEAD", offer.PullAlways)
	require.EqualValues(t, 2, gets.Load())
}

func TestSharedLookups_ShareNeitherStaleNorKilledOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sharedLookups
		answers, results := make(chan string), make([]string, 4)
		killed, kill := context.WithCancel(t.Context())
		for i, ctx := range []context.Context{t.Context(), killed, t.Context(), t.Context()} {
			go func() { results[i], _ = s.do(ctx, lookupKey{}, func() (string, error) { return <-answers, nil }) }()
			synctest.Wait()
		}
		answers <- "stale"
		synctest.Wait()
		kill()
		answers <- "killed"
		answers <- "fresh"
		synctest.Wait()
		require.Equal(t, []string{"stale", "killed", "fresh", "fresh"}, results)
		require.Empty(t, s.queues)
	})
}

func TestStore_Mirrors(t *testing.T) {
	t.Parallel()
	var wantsLogin atomic.Bool
	origin := fakeRegistry(t, makeImage(nil, archive("from origin")), func(_ http.ResponseWriter, r *http.Request, _ string) bool {
		assert.Empty(t, r.URL.RawQuery)
		return false
	})
	empty := fakeRegistry(t, &made{}, nil)
	mirror := fakeRegistry(t, makeImage(nil, archive("from mirror")), func(w http.ResponseWriter, r *http.Request, _ string) bool {
		assert.Equal(t, origin, r.URL.Query().Get("ns"), r.URL.Path)
		assert.Equal(t, "/v2/hub/x/y", path.Dir(path.Dir(r.URL.Path)))
		assert.Empty(t, r.Header.Get("Authorization"), "the registry's login is not for its mirror")
		if wantsLogin.Load() {
			w.Header().Set("Www-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
		return wantsLogin.Load()
	})
	s := newStore(t, func(c *StoreConfig) {
		c.Registries = []Registry{{Host: origin, User: "me", Password: "secret"}}
		c.Mirrors = []Mirror{{origin, empty}, {origin, mirror + "/hub"}}
		c.LookupTimeout = testenv.Timeout
	})
	for _, want := range []string{"from mirror", "from origin"} {
		u, err := s.Get(t.Context(), "c", origin+"/x/y:v1")
		require.NoError(t, err)
		require.Equal(t, []string{want}, flat(t, u))
		wantsLogin.Store(true)
	}
	_, err := s.Get(t.Context(), "c", origin+"/x/y:v2")
	require.ErrorContains(t, err, "not found; mirror "+empty)
	_, err = s.Get(t.Context(), "c", mirror+"/hub/x/y:v1")
	require.ErrorContains(t, err, "does not pull from")
}

func TestMirror_Names(t *testing.T) {
	c := StoreConfig{Registries: []Registry{{Host: "docker.io"}}, Mirrors: []Mirror{{"index.docker.io", "localhost:1/hub"}, {"other", "localhost:2"}}}
	ref, err := parse(c, "nginx")
	require.NoError(t, err)
	require.Len(t, c.sources(ref), 2)
	require.Equal(t, "localhost:1/hub/library/nginx:latest", c.sources(ref)[0].name)
	require.Equal(t, "docker.io", c.sources(ref)[0].origin)
	require.NoError(t, c.Mirrors[0].Validate(c.Registries))
	require.ErrorContains(t, c.Mirrors[1].Validate(c.Registries), `its registry is "other"`)
	for _, location := range []string{"", "https://localhost", "me:pw@localhost", "localhost/a:b", "localhost:x"} {
		require.ErrorContains(t, Mirror{"docker.io", location}.Validate(c.Registries), "malformed", location)
	}
}

func TestStoreConfig_LimitsFollowTheDisk(t *testing.T) {
	small, large := StoreConfig{}.withDefaults(30<<30), StoreConfig{}.withDefaults(400<<30)
	require.Equal(t, []int64{20 << 30, 20 << 30}, []int64{small.MaxBytes, small.MaxImage})
	require.Equal(t, []int64{100 << 30, 100 << 30}, []int64{large.MaxBytes, large.MaxImage})
	require.Equal(t, int64(60<<30), StoreConfig{MaxBytes: 60 << 30}.withDefaults(0).MaxImage)
}

func TestResolution_OpensFixture(t *testing.T) {
	const fixture = "testdata/name-top.json"
	var r resolution
	require.NoError(t, new(imageStore).read(fixture, &r))
	require.Equal(t, "sha256:"+strings.Repeat("b", 64), r.Top)
	text, err := os.ReadFile(fixture)
	require.NoError(t, err)
	require.JSONEq(t, string(text), string(jsonOf(r)))
}

func TestStore_ReplacesAnImageThatFillsIt(t *testing.T) {
	t.Parallel()
	var current atomic.Pointer[made]
	host := fakeRegistry(t, nil, func(w http.ResponseWriter, r *http.Request, _ string) bool {
		serveImage(current.Load(), w, r)
		return true
	})
	s := newStore(t, func(c *StoreConfig) { c.Registries, c.MaxBytes = []Registry{{Host: host}}, 3*entryBytes })
	for _, content := range []string{"a old", "a new"} {
		current.Store(makeImage(nil, archive(content)))
		u, err := s.GetImage(t.Context(), content, offer.Image{Reference: host + "/x/y:v1", Pull: offer.PullAlways})
		require.NoError(t, err)
		require.Equal(t, []string{content}, flat(t, u))
		require.NoError(t, s.Release(content))
	}
}
