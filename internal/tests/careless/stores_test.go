//go:build integration

package careless

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer/access/pki"
)

// An ownStore is the host's store for a framework. It answers on goroutines that the framework does not own.
type ownStore struct {
	store.Store
	h    *host
	made time.Time
}

func newStore(h *host) store.Store { return ownStore{store.Memory(), h, time.Now()} }

func (s ownStore) Commit(changes []store.Change, done func(uint64, error)) {
	s.h.at("store.Store.Commit")
	s.Store.Commit(changes, done)
}

func (s ownStore) List(prefix string, done func([]store.Entry, error)) {
	s.h.at("store.Store.List")
	if time.Since(s.made) >= time.Minute { // a launcher renews its files
		s.h.at("store.Store.ListLater")
	}
	s.Store.List(prefix, done)
}

func playStoreOfLauncher(h *host) {
	l := h.startLauncher(launcher.Config{Store: newStore(h)})
	h.onReentry(func() {}) // the launcher holds its lock, so a store must not call it
	_ = l.Enqueue(h.ctx, newJob("a"))
	h.pass(time.Minute + time.Second)
}

func playStoreOfController(h *host) {
	h.startMaster()
	c, err := controller.New(controller.Kind[int, int]{Name: "careless",
		Reconcile: func(*controller.Object[int, int], *controller.Pass) error { return nil }}, controller.Config{})
	require.NoError(h, err)
	h.run(func(ctx context.Context) error {
		cfg := h.frameworkConfig()
		cfg.StandBy = true
		return c.Serve(ctx, service.Env{Framework: cfg, Store: newStore(h)})
	})
	h.until("an object", func() bool {
		_, err := c.Apply(h.ctx, "x", 1)
		return err == nil
	})
}

func playStoreOfChronos(h *host) {
	h.startMaster()
	c := h.call(chronos.New, chronos.Config{Store: newStore(h), Framework: h.frameworkConfig()}).(*chronos.Chronos)
	h.run(c.Run)
	h.until("the leader", c.Leading)
	j := chronos.NewJob("job", "true")
	j.Schedule = "R/2100-01-01T00:00:00Z/PT1H"
	c.AddJob(j, func(error) {})
	h.await("store.Store.Commit")
}

func playStoreOfMarathon(h *host) {
	h.startMaster()
	m := h.call(marathon.New, marathon.Config{Store: newStore(h), Framework: h.frameworkConfig()}).(*marathon.Marathon)
	h.run(m.Run)
	h.pass(5 * time.Second)
	m.Do(marathon.Request{Do: marathon.Create, Body: []byte(`{"id":"/a","cmd":"true"}`)}, func(marathon.Result, error) {})
	h.await("store.Store.Commit")
}

// A fileStore is the host's store for files or backups.
type fileStore struct {
	filestore.Store
	h     *host
	phase atomic.Value // a suffix, with which later calls count as callbacks of their own
}

func newFileStore(h *host) *fileStore {
	s := &fileStore{Store: filestore.Dir(h.TempDir()), h: h}
	s.phase.Store("")
	return s
}

func (s *fileStore) name(method string) string {
	return "filestore.Store." + method + s.phase.Load().(string)
}

func (s *fileStore) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	s.h.at(s.name("Put"))
	return s.Store.Put(ctx, key, size, r)
}

func (s *fileStore) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	s.h.at(s.name("Get"))
	return s.Store.Get(ctx, key, offset)
}

func (s *fileStore) Size(ctx context.Context, key string) (int64, error) {
	s.h.at(s.name("Size"))
	return s.Store.Size(ctx, key)
}

func (s *fileStore) Delete(ctx context.Context, key string) error {
	s.h.at(s.name("Delete"))
	return s.Store.Delete(ctx, key)
}

func (s *fileStore) List(ctx context.Context, prefix string, found func(string, int64)) error {
	s.h.at(s.name("List"))
	return s.Store.List(ctx, prefix, found)
}

func (s *fileStore) String() string {
	s.h.at(s.name("String"))
	return s.Store.String()
}

func playBackups(h *host) {
	key, err := backup.NewKey()
	require.NoError(h, err)
	place := newFileStore(h)
	cfg := h.masterConfig()
	cfg.Backups = master.Backups{Place: place, Keys: key.Public(), Keep: 1, KeepDays: -1}
	m := h.runMaster(cfg)
	for range 4 { // one may fail while the place blocks
		h.pass(2 * time.Second)
		h.call(m.Backup)
	}
	h.await("filestore.Store.Delete")

	h.pass(time.Second)
	place.phase.Store("BetweenBackups")
	h.pass(20 * time.Second)
}

// A handlerTransport serves requests on the caller's goroutine.
type handlerTransport struct{ http.Handler }

func (t handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	r = r.Clone(r.Context())
	r.Host = "localhost"
	t.ServeHTTP(finalWriter{w}, r)
	return w.Result(), nil
}

// A finalWriter drops interim answers, which a recorder would take for the last.
type finalWriter struct{ http.ResponseWriter }

func (w finalWriter) WriteHeader(status int) {
	if status >= http.StatusOK {
		w.ResponseWriter.WriteHeader(status)
	}
}

// A requestStore is careless only during requests. The leader lists files by itself.
type requestStore struct{ *fileStore }

func (s requestStore) List(ctx context.Context, prefix string, found func(string, int64)) error {
	return s.Store.List(ctx, prefix, found)
}

func playFiles(h *host) {
	cfg := h.masterConfig()
	cfg.Files = requestStore{newFileStore(h)}
	client := files.Client{Transport: handlerTransport{h.runMaster(cfg).Handler()}}
	transfer := func() error {
		ref, err := client.PutBytes(h.ctx, files.KindValue, payload())
		if err == nil {
			_, err = client.ReadAll(h.ctx, ref)
		}
		return err
	}
	h.aside(func() { _ = transfer() }) // it may fail while the store blocks
	assert.NoError(h, transfer())
}

func playSecured(h *host) {
	dir := h.TempDir()
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: masterAddress})
	require.NoError(h, err)
	credentials := h.call(pki.Open, pki.Config{Dir: dir, Address: masterAddress, Hosts: []string{"master"}, Groups: []string{"master"}}).(*pki.Credentials)
	key, err := backup.NewKey()
	require.NoError(h, err)

	cfg := h.masterConfig()
	cfg.Insecure, cfg.TLS, cfg.TLSDomain, cfg.Advertise = false, credentials.TLS(), pki.Domain, masterAddress
	cfg.Backups = master.Backups{Place: filestore.Dir(h.TempDir()), Keys: key.Public()}
	m := h.runMaster(cfg)
	h.pass(5 * time.Second)
	h.call(credentials.Masters)
	h.call(m.CAStatus)
	h.call(m.Backup)
}
