package image

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

// unusualImage has what real builders write: a repeated layer, absolute names, zstd, and hard links
// to a symbolic link and to a device.
func unusualImage(t *testing.T) (*made, []string) {
	twice, second := archive("twice first", ".wh.gone"), archive("twice second", "gone x", "kept y")
	absolute := archive("/", "/ko-app/", "/ko-app/main m", "/ko-app/same => /ko-app/main", "link -> /nowhere", "again => link", "!null", "zero => null")
	w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	blobs := &made{blobs: makeImage(nil).blobs, types: makeImage(nil).types}
	m := makeImage(func(_ *ocispec.Image, man *ocispec.Manifest) {
		man.Layers[1] = blobs.add(ocispec.MediaTypeImageLayerZstd, w.EncodeAll(second, nil))
		man.Layers[2] = blobs.add(ocispec.MediaTypeImageLayerZstd, w.EncodeAll(absolute, []byte("\x50\x2a\x4d\x18\x01\x00\x00\x00x")))
	}, twice, second, absolute, twice)
	for d, b := range blobs.blobs {
		m.add(blobs.types[d], b)
	}
	return m, []string{"again -> /nowhere", "kept y", "ko-app/", "ko-app/main m", "ko-app/same m", "link -> /nowhere", "twice first"}
}

func TestStoreAcceptsUnusualLayers(t *testing.T) {
	t.Parallel()
	m, want := unusualImage(t)
	u, err := newStore(t, nil).Get(t.Context(), "c", "layout:"+layoutOf(t, map[string]*made{"latest": m}))
	require.NoError(t, err)
	require.Equal(t, want, flat(t, u))
}

func TestStorePullPolicies(t *testing.T) {
	t.Parallel()
	old, newer := makeImage(nil, archive("a old")), makeImage(nil, archive("a new"))
	var current atomic.Pointer[made]
	var requests, status atomic.Int64
	current.Store(old)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if code := status.Load(); code != 0 {
			w.WriteHeader(int(code))
			return
		}
		serveImage(current.Load(), w, r)
	}))
	defer server.Close()
	host := server.Listener.Addr().String()
	s := newStore(t, func(c *StoreConfig) { c.Registries, c.LookupTimeout = []Registry{{Host: host}}, testenv.Timeout })
	get := func(name string, policy offer.PullPolicy) (string, error) {
		u, err := s.GetImage(t.Context(), "c", offer.Image{Reference: host + "/x/y" + name, Pull: policy})
		if err != nil {
			return "", err
		}
		return flat(t, u)[0], nil
	}
	expect := func(name string, policy offer.PullPolicy, want string, asks bool) {
		t.Helper()
		requests.Store(0)
		got, err := get(name, policy)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, asks, requests.Load() > 0)
	}

	_, err := get(":v1", offer.PullNever)
	require.ErrorContains(t, err, "is not on this slave, and the pull policy is never")
	expect(":v1", offer.PullIfNotPresent, "a old", true)
	current.Store(newer)
	expect(":v1", offer.PullIfNotPresent, "a old", false)
	expect(":v1", offer.PullNever, "a old", false)
	expect(":v1", offer.PullDefault, "a new", true)
	expect("@"+string(old.manifest.Digest), offer.PullDefault, "a old", false)
	s.cfg.Pull = offer.PullIfNotPresent
	expect(":v1", offer.PullDefault, "a new", false)
	expect(":v1", offer.PullAlways, "a new", true)
	s.cfg.Pull = offer.PullDefault

	for _, code := range []int64{http.StatusUnauthorized, http.StatusForbidden} {
		status.Store(code)
		_, err = get(":v1", offer.PullDefault)
		require.Error(t, err, "a refusal is no outage")
		require.Zero(t, count(t, s, "refs"))
	}

	server.Close()
	s, err = openStore(s.cfg) // the names survive a restart
	require.NoError(t, err)
	expect(":v1", offer.PullDefault, "a new", false)
	if testenv.Thorough(t) { // each is retried for 8 s
		_, err = get(":v1", offer.PullAlways)
		require.ErrorContains(t, err, "connection refused")
		_, err = get(":v2", offer.PullDefault)
		require.ErrorContains(t, err, "connection refused")
	}

	require.NoError(t, s.Release("c"))
	require.NoError(t, s.CollectOlder(-time.Hour))
	require.Zero(t, count(t, s, "names"))
}

func TestStoreUsesCachedImageWhileRegistryFails(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	for name, fail := range map[string]http.HandlerFunc{
		"hangs": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"503":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var down atomic.Bool
			m := makeImage(nil, archive("a b"))
			host := fakeRegistry(t, m, func(w http.ResponseWriter, r *http.Request, _ string) bool {
				if down.Load() {
					fail(w, r)
				}
				return down.Load()
			})
			s := newStore(t, func(c *StoreConfig) { c.Registries, c.LookupTimeout = []Registry{{Host: host}}, 500*time.Millisecond })
			for _, container := range []string{"pulls", "falls back"} {
				u, err := s.Get(t.Context(), container, host+"/x/y:v1")
				require.NoError(t, err, container)
				require.Equal(t, []string{"a b"}, flat(t, u))
				down.Store(true)
			}
			require.Contains(t, s.down, host)
			require.Equal(t, 2, count(t, s, "refs"))
			clean(t, s)
		})
	}
}

func TestStoreUsesCachedImageOfDeletedTag(t *testing.T) {
	t.Parallel()
	var missing atomic.Value // what the registry answers with 404
	missing.Store("")
	newer := makeImage(nil, archive("a new"))
	host := fakeRegistry(t, makeImage(nil, archive("a old")), func(w http.ResponseWriter, r *http.Request, name string) bool {
		switch what := missing.Load(); {
		case what == "":
			return false
		case what == "token service" && name != "token":
			w.Header().Set("Www-Authenticate", `Bearer realm="http://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		case what == "blob" && name == "v1":
			serveImage(newer, w, r)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
		return true
	})
	s := newStore(t, func(c *StoreConfig) { c.Registries, c.LookupTimeout = []Registry{{Host: host}}, testenv.Timeout })
	var log strings.Builder
	s.log = slog.New(slog.NewTextHandler(&log, nil))
	tag := host + "/x/y:v1"
	_, err := s.Get(t.Context(), "first", tag)
	require.NoError(t, err)

	missing.Store("tag")
	u, err := s.Get(t.Context(), "restarted", tag)
	require.NoError(t, err)
	require.Equal(t, []string{"a old"}, flat(t, u))
	require.Contains(t, log.String(), "no longer has the tag")
	require.Empty(t, s.down)

	_, err = s.GetImage(t.Context(), "c", offer.Image{Reference: tag, Pull: offer.PullAlways})
	require.ErrorContains(t, err, "not found")
	_, err = s.Get(t.Context(), "c", host+"/x/y:uncached")
	require.ErrorContains(t, err, "not found")
	for _, what := range []string{"token service", "blob"} {
		missing.Store(what)
		_, err = s.Get(t.Context(), "c", tag)
		require.Error(t, err, what)
	}
}

func TestStoreRetries429And503(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	host := fakeRegistry(t, makeImage(nil, archive("a b")), func(w http.ResponseWriter, _ *http.Request, _ string) bool {
		code := map[int64]int{1: http.StatusTooManyRequests, 4: http.StatusServiceUnavailable}[requests.Add(1)] // the manifest, the layer
		if code != 0 {
			w.WriteHeader(code)
		}
		return code != 0
	})
	u, err := newStore(t, func(c *StoreConfig) { c.Registries = []Registry{{Host: host}} }).Get(t.Context(), "c", host+"/x/y:v1")
	require.NoError(t, err)
	require.Equal(t, []string{"a b"}, flat(t, u))
	require.EqualValues(t, 5, requests.Load())
}

func TestStoreAsksForCredentialsAtEachPull(t *testing.T) {
	t.Parallel()
	host := fakeRegistry(t, makeImage(nil, archive("a b")), func(w http.ResponseWriter, r *http.Request, name string) bool {
		_, password, _ := r.BasicAuth()
		switch {
		case name == "token" && (password == "secret" || r.PostFormValue("refresh_token") == "identity"):
			fmt.Fprint(w, `{"access_token":"granted"}`)
		case r.Header.Get("Authorization") == "Bearer granted":
			return false
		default:
			w.Header().Set("Www-Authenticate", `Bearer realm="http://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
		return true
	})
	var user, password string
	var failure error
	s := newStore(t, func(c *StoreConfig) {
		c.Registries, c.Pull = []Registry{{Host: host}, {Host: "other.example", User: "other", Password: "private"}}, offer.PullAlways
		c.Credentials = func(_ context.Context, asked string) (string, string, error) {
			require.Equal(t, host, asked)
			return user, password, failure
		}
	})
	for _, login := range [][2]string{{"me", "secret"}, {"<token>", "identity"}, {"me", "expired"}} {
		user, password = login[0], login[1]
		_, err := s.Get(t.Context(), "c", host+"/x/y:v1")
		require.Equal(t, password == "expired", err != nil, err)
	}
	cfg, err := s.cfg.forPuller(t.Context(), &reference{registry: Registry{Host: host}})
	require.NoError(t, err)
	require.NotContains(t, string(jsonOf(cfg)), "private", "a puller knows one login")
	failure = errors.New("the vault is sealed")
	_, err = s.Get(t.Context(), "c", host+"/x/y:v1")
	require.ErrorContains(t, err, "credentials for "+host+": the vault is sealed")
}

func TestStorePullsThroughProxy(t *testing.T) {
	t.Parallel()
	m := makeImage(nil, archive("a b"))
	origin := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/moved") {
			http.Redirect(w, r, "https://"+strings.Replace(r.Host, "0.0.0.0", "127.0.0.1", 1)+"/v2/x/y/manifests/v1", http.StatusTemporaryRedirect)
			return
		}
		serveImage(m, w, r)
	}))
	ca := certifyUnspecified(t, origin)
	origin.StartTLS()
	defer origin.Close()
	// Loopback addresses bypass proxies. 0.0.0.0 does not, and leads to the same server.
	host := strings.Replace(origin.Listener.Addr().String(), "127.0.0.1", "0.0.0.0", 1)
	var tunnels atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect && r.Host == host {
			tunnels.Add(1)
			tunnel(w, origin.Listener.Addr().String())
		}
	}))
	defer proxy.Close()
	s := newStore(t, func(c *StoreConfig) {
		c.Registries, c.CAFile, c.Proxy = []Registry{{Host: host}}, ca, fetch.Proxy{HTTPS: proxy.URL}
	})
	u, err := s.Get(t.Context(), "c", host+"/x/y:v1")
	require.NoError(t, err)
	require.Equal(t, []string{"a b"}, flat(t, u))
	require.EqualValues(t, 3, tunnels.Load())
	_, err = s.Get(t.Context(), "c", host+"/x/y:moved")
	require.ErrorContains(t, err, "127.0.0.1 is a loopback address")
}

// tunnel answers a CONNECT request.
func tunnel(w http.ResponseWriter, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { _, _ = io.Copy(server, client) }()
	_, _ = io.Copy(client, server)
}

// certifyUnspecified gives a server a certificate for 0.0.0.0, and returns the path of its PEM file.
func certifyUnspecified(t *testing.T, s *httptest.Server) string {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4zero}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	path := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644))
	return path
}

func TestStoreNoticesWhenALocalImageChanges(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	layouts := []string{layoutOf(t, map[string]*made{"latest": makeImage(nil, archive("a 0"))}), layoutOf(t, map[string]*made{"latest": makeImage(nil, archive("a 1"))})}
	for kind, paths := range map[string][]string{"layout:": layouts, "archive:": {tarOf(t, layouts[0]), tarOf(t, layouts[1])}} {
		log := &isolationtest.Log{}
		s := newStore(t, func(c *StoreConfig) { c.Holder = &isolationtest.Isolator{Log: log} })
		get := func() (content string, pulled bool) {
			u, err := s.Get(t.Context(), "c", kind+paths[0])
			require.NoError(t, err)
			return flat(t, u)[0], len(log.Take()) > 0
		}
		ref, err := parse(s.cfg, kind+paths[0])
		require.NoError(t, err)
		testenv.Eventually(t, "the file is old enough", func() bool { return ref.fingerprint() != "" })
		for _, want := range []bool{true, false} {
			content, pulled := get()
			require.Equal(t, "a 0", content)
			require.Equal(t, want, pulled, kind)
		}
		require.NoError(t, errors.Join(os.RemoveAll(paths[0]), os.Rename(paths[1], paths[0])))
		content, _ := get()
		require.Equal(t, "a 1", content)
	}
}

// The puller opens each directory that it may read, so a silent one would hold up every pull.
func TestForPuller_OnlyTheDirectoryInUse(t *testing.T) {
	all := StoreConfig{Folders: []string{"/a", "/b"}}
	cfg, err := all.forPuller(t.Context(), &reference{folder: "/b"})
	require.NoError(t, err)
	require.Equal(t, []string{"/b"}, cfg.Folders)

	cfg, err = all.forPuller(t.Context(), &reference{})
	require.NoError(t, err)
	require.Empty(t, cfg.Folders)
}
