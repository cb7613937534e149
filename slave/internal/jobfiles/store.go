// Package jobfiles is the slave's side of the cluster's file store. It puts a task's inputs into its
// sandbox and caches them, stores its outputs before its end is reported, and serves functions.
package jobfiles

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"

	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// Env is what a Store needs from the slave.
type Env struct {
	Dir      string // holds the cache and the key
	Log      *slog.Logger
	Route    *files.Route // to the leader
	Failures *streak.Set  // counts transfers that fail
	// Space returns the room on the disk, and how many bytes of it must stay free.
	Space func() (space workdir.Space, minFree uint64)
	// MakeRoom deletes old sandboxes until so many bytes are free.
	MakeRoom func(ctx context.Context, bytes uint64)
	// SandboxLinks returns the other paths by which a container may have known its sandbox.
	SandboxLinks func(container string) []string
}

// A Store transfers the files of a slave's tasks. It is safe for concurrent use.
type Store struct {
	env   Env
	cache inputCache
	key   []byte // of the tokens of functions; see Token

	ctx     context.Context // ends with the slave
	stop    context.CancelFunc
	storing sync.WaitGroup
	tasks   sync.Map // *taskFiles by container, for tasks with transfers
	ranks   sync.Map // *rankWatch by container
}

type taskFiles struct {
	*offer.Files
	container, sandbox string
	killed             context.Context
	kill               context.CancelFunc

	skipMissing bool // an output that matches nothing is no error
}

// Open returns a Store with an empty cache. The caller must close it.
func Open(env Env) *Store {
	s := &Store{env: env}
	s.key = s.fileTokenKey()
	s.cache.dir, s.cache.entries = filepath.Join(env.Dir, "inputs"), map[offer.FileRef]*cachedInput{}
	_ = os.RemoveAll(s.cache.dir) // a crash may have left half a file, which a download would replace
	s.loadRanks()
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// Stop cancels the uploads, without waiting for them.
func (s *Store) Stop() { s.stop() }

// Close cancels the uploads, and waits for them.
func (s *Store) Close() {
	s.stop()
	s.storing.Wait()
	s.env.Route.CloseIdleConnections()
}

// Client returns a client of the file store that uploads for a tenant. It waits for the store.
func (s *Store) Client(tenant string) *files.Client {
	return &files.Client{Transport: s.env.Route, Header: http.Header{files.TenantHeader: {url.PathEscape(tenant)}},
		Failures: s.env.Failures}
}

// Expect records the files of a container that is started or adopted.
func (s *Store) Expect(container, sandbox string, wanted *offer.Files) {
	if wanted.Transfers() {
		t := &taskFiles{Files: wanted, container: container, sandbox: sandbox}
		t.killed, t.kill = context.WithCancel(s.ctx)
		s.tasks.Store(container, t)
	}
}

func (s *Store) of(container string) *taskFiles {
	v, _ := s.tasks.Load(container)
	t, _ := v.(*taskFiles)
	return t
}

// Kill ends a container's wait for the store.
func (s *Store) Kill(container string) {
	if t := s.of(container); t != nil {
		t.kill()
	}
	if w := s.rankOf(container); w != nil {
		w.killed.Store(true)
	}
}

// Forget drops what Expect has recorded.
func (s *Store) Forget(container string) {
	s.Kill(container)
	s.tasks.Delete(container)
	if _, watched := s.ranks.LoadAndDelete(container); watched {
		_ = os.Remove(filepath.Join(s.ranksDir(), container)) // loadRanks removes what stays
	}
}
