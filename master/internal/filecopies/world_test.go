package filecopies

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/items"
)

const (
	cluster = "meros-0123456789abcdef"
	marker  = cluster + "/" + fileserver.MarkerName
	// A disk of this size keeps 100 MiB for the log.
	diskBytes, logReserve = 1000 << 20, 100 << 20
)

// A world is masters with real directories and real HTTP, in virtual time. The test decides what Raft
// would: who leads, who is a member, and how far each master has applied the log.
type world struct {
	t       *testing.T
	root    string
	network *memtransport.Network
	running sync.WaitGroup
	enabled atomic.Bool

	// These are set before the masters start.
	maxObjects int
	shared     filestore.Store

	mu      sync.Mutex
	log     *registry.State
	reign   uint64
	members []*node
	leader  *node
	store   *Store
	resign  func()
	serial  int
	hooks   hooks
}

// Hooks are called without the world's lock. Each may be nil.
type hooks struct {
	step    func(name string)                                 // between two steps of the leader
	request func(r *http.Request) (*http.Response, error)     // two nils let a request pass
	change  func(changes []registry.ItemChange)               // may edit a commit
	members func(members []election.Member) []election.Member // may edit the list
}

type node struct {
	election.Peer
	dir     string
	keeper  *Keeper
	stop    func() // nil while it is down
	free    atomic.Int64
	applied atomic.Pointer[registry.Items]
	lagging bool
}

func inWorld(t *testing.T, masters int, test func(w *world), options ...func(*world)) {
	root, err := os.MkdirTemp("/dev/shm", "filecopies-") // flushes take no virtual time, but much real time
	if err != nil {
		root = t.TempDir()
	}
	defer func() { assert.NoError(t, os.RemoveAll(root)) }() // a container has room for few worlds

	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, root: root, network: memtransport.New(), log: registry.New(), maxObjects: 1000, resign: func() {}}
		for _, option := range options {
			option(w)
		}
		defer w.close()
		record := registry.ItemChange{Kind: items.FilesKind, Version: registry.AnyVersion, Value: []byte(`{"key":"c2VjcmV0","reign":1}`)}
		require.NoError(t, w.log.PutItems(record))
		for range masters {
			w.add()
		}
		w.elect(w.members[0])
		if w.shared == nil {
			require.NoError(t, w.leading().Put(t.Context(), marker, 1, bytes.NewReader([]byte("1"))))
		}
		test(w)
	})
}

func (w *world) close() {
	for _, n := range w.nodes() {
		w.kill(n)
	}
	w.running.Wait()
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) nodes() (list []*node) {
	w.locked(func() { list = slices.Clone(w.members) })
	return list
}

func (w *world) leading() (s *Store) {
	w.locked(func() { s = w.store })
	return s
}

func (w *world) table() (table *registry.Items) {
	w.locked(func() { table = w.log.Items() })
	return table
}

func (w *world) setHooks(h hooks) { w.locked(func() { w.hooks = h }) }

func (w *world) getHooks() (h hooks) {
	w.locked(func() { h = w.hooks })
	return h
}

func (w *world) step(name string) {
	if step := w.getHooks().step; step != nil {
		step(name)
	}
}

func (w *world) newDir() (dir string, serial int) {
	w.locked(func() {
		w.serial++
		serial = w.serial
	})
	dir = filepath.Join(w.root, fmt.Sprint(serial))
	assert.NoError(w.t, os.Mkdir(dir, 0o700))
	return dir, serial
}

// add starts a new voter with an empty directory.
func (w *world) add() *node {
	dir, serial := w.newDir()
	n := &node{Peer: election.Peer{ID: fmt.Sprint("id-", serial), Address: fmt.Sprintf("m%d:5050", serial)}, dir: dir}
	n.free.Store(diskBytes)
	w.locked(func() { w.members = append(w.members, n) })
	w.start(n)
	return n
}

func (w *world) remove(n *node) {
	w.kill(n)
	w.locked(func() { w.members = slices.DeleteFunc(w.members, func(o *node) bool { return o == n }) })
}

// replace loses a master with its disk.
func (w *world) replace(n *node) *node {
	w.remove(n)
	return w.add()
}

func (w *world) listMembers(context.Context) (list []election.Member, err error) {
	w.locked(func() {
		for _, n := range w.members {
			list = append(list, election.Member{Peer: n.Peer, Voter: true, Leader: n == w.leader})
		}
	})
	if edit := w.getHooks().members; edit != nil {
		list = edit(list)
	}
	return list, nil
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (w *world) start(n *node) {
	ctx, cancel := context.WithCancel(context.Background())
	host, _, _ := net.SplitHostPort(n.Address)
	endpoint := w.network.From(host)
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return endpoint.Dial(ctx, address)
	}}
	send := func(r *http.Request) (*http.Response, error) {
		if r.Method != http.MethodGet {
			w.step("before " + r.Method)
			defer w.step("after " + r.Method)
		}
		if intercept := w.getHooks().request; intercept != nil {
			if answer, err := intercept(r); answer != nil || err != nil {
				return answer, err
			}
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		return transport.RoundTrip(r)
	}

	k := New(Env{Dir: n.dir, Shared: w.shared, MaxObjects: w.maxObjects, Items: n.applied.Load, Enabled: w.enabled.Load, Members: w.listMembers,
		Address: func() string { return n.Address }, Cluster: func() string { return cluster }, Transport: roundTripper(send),
		Space: func(string) (int64, int64) { return n.free.Load(), diskBytes }, Log: slog.New(slog.DiscardHandler)})
	listener, err := endpoint.Listen(ctx, n.Address)
	require.NoError(w.t, err)
	guard := httpguard.Config{Hosts: []string{"*"}, Streams: func(*http.Request) bool { return true }}
	server := &http.Server{Handler: httpguard.Wrap(guard, k)}
	w.locked(func() {
		n.keeper = k
		n.applied.Store(w.log.Items())
		n.stop = func() {
			cancel()
			_ = errors.Join(server.Close(), listener.Close())
		}
	})
	w.running.Go(func() { _ = server.Serve(listener) })
	w.running.Go(func() { k.Run(ctx) })
}

// kill keeps a master's directory as it is at this moment, so that no clean-up of its goroutines counts.
func (w *world) kill(n *node) {
	frozen, _ := w.newDir()
	w.mu.Lock()
	defer w.mu.Unlock()
	if n.stop == nil {
		return
	}
	link := func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			to := filepath.Join(frozen, path[len(n.dir):])
			_ = errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.Link(path, to))
		}
		return nil
	}
	for range 2 { // a file that is being renamed can escape one walk
		_ = filepath.WalkDir(n.dir, link)
	}
	if n == w.leader {
		w.resign()
		w.leader = nil
	}
	n.stop()
	n.stop, n.dir = nil, frozen
}

func (w *world) restart(n *node) {
	w.kill(n)
	w.start(n)
}

func (w *world) elect(n *node) {
	ctx, cancel := context.WithCancel(context.Background())
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resign()
	w.reign++
	w.leader, w.resign, n.lagging = n, cancel, false
	n.applied.Store(w.log.Items())
	w.store = n.keeper.Lead(Term{Context: ctx, Reign: w.reign, Go: w.running.Go,
		Change:     func(_ context.Context, changes ...registry.ItemChange) error { return w.commit(ctx, changes) },
		CheckLevel: func(context.Context) error { return nil },
		RaiseLevel: func(context.Context) error {
			w.enabled.Store(true)
			w.step("after the level")
			return nil
		}})
}

func (w *world) commit(term context.Context, changes []registry.ItemChange) (err error) {
	if changes[0].Key != floorKey {
		w.step("before the commit")
	}
	if edit := w.getHooks().change; edit != nil {
		edit(changes)
	}
	w.locked(func() {
		if err = term.Err(); err == nil {
			err = w.log.PutItems(changes...)
		}
		for _, n := range w.members {
			if !n.lagging {
				n.applied.Store(w.log.Items())
			}
		}
	})
	if changes[0].Key != floorKey {
		w.step("after the commit")
	}
	return errors.Join(err, term.Err())
}

func (w *world) setLagging(n *node, lagging bool) {
	w.locked(func() {
		n.lagging = lagging && n != w.leader
		if !n.lagging {
			n.applied.Store(w.log.Items())
		}
	})
}

// withhold keeps all copies from reaching a master until the hooks are replaced.
func (w *world) withhold(n *node) {
	w.setLagging(n, true)
	w.setHooks(hooks{request: func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut && r.Host == n.Address {
			return nil, errors.New("dropped")
		}
		return nil, nil
	}})
}

// key returns the key of the file of jobs with that number.
func key(number int) string { return fmt.Sprintf("%s/0123456789abcdef/%064d", cluster, number) }

func content(number, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)}).Read(data)
	return data
}

// A steppingReader is a step of its own in the middle of an upload.
type steppingReader struct{ w *world }

func (r steppingReader) Read([]byte) (int, error) {
	r.w.step("amid the content")
	return 0, io.EOF
}

func (w *world) tryPut(key string, data []byte) error {
	half := len(data) / 2
	r := io.MultiReader(bytes.NewReader(data[:half]), steppingReader{w}, bytes.NewReader(data[half:]))
	s := w.leading()
	return s.Put(s.term.Context, key, int64(len(data)), r)
}

// put stores files by number, and returns them by key.
func (w *world) put(size int, numbers ...int) map[string][]byte {
	w.t.Helper()
	stored := map[string][]byte{}
	for _, number := range numbers {
		stored[key(number)] = content(number, size)
		require.NoError(w.t, w.tryPut(key(number), stored[key(number)]))
	}
	synctest.Wait()
	return stored
}

func (w *world) get(key string, offset int64) ([]byte, error) {
	r, err := w.leading().Get(w.t.Context(), key, offset)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func (w *world) checkFiles(want map[string][]byte) error {
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if got, err := w.get(key, 0); err != nil || !bytes.Equal(got, want[key]) {
			return fmt.Errorf("read %d of the %d bytes of %s: %v", len(got), len(want[key]), key, err)
		}
	}
	return nil
}

func (w *world) requireFiles(want map[string][]byte) {
	w.t.Helper()
	require.NoError(w.t, w.checkFiles(want))
}

// filesOn returns the names in a master's directory of copies.
func filesOn(n *node) (names []string) {
	entries, _ := os.ReadDir(filepath.Join(n.dir, copyfile.Dir, cluster))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// checkSettled waits, and returns an error unless every master then has exactly the copies of the log.
func (w *world) checkSettled() error {
	time.Sleep(time.Minute)
	synctest.Wait()
	var want []string
	for c := range named(w.table()) {
		want = append(want, c.FileName())
	}
	slices.Sort(want)
	for _, n := range w.nodes() {
		if got := filesOn(n); !slices.Equal(want, got) {
			return fmt.Errorf("%s has %q, and the log %q", n.ID, got, want)
		}
		if problems := n.keeper.Problems(); len(problems) > 0 {
			return fmt.Errorf("%s has problems: %v", n.ID, problems)
		}
	}
	return nil
}

func (w *world) requireSettled() {
	w.t.Helper()
	require.NoError(w.t, w.checkSettled())
}

func (w *world) pathOn(n *node, key string) string {
	c, it := lookup(w.table(), key[len(cluster)+1:])
	require.NotNil(w.t, it)
	return filepath.Join(n.dir, copyfile.Dir, cluster, c.FileName())
}

// damage flips a bit in one block of a master's copy.
func (w *world) damage(n *node, key string, block int) {
	path := w.pathOn(n, key)
	data, err := os.ReadFile(path)
	require.NoError(w.t, err)
	data[block*(copyfile.BlockBytes+4)+1] ^= 1
	require.NoError(w.t, os.WriteFile(path, data, 0o600))
}

func (n *node) isFilled() bool { return n.keeper.IsFilled(context.Background(), true) }

// awaitFilled returns how long a master took to become ready.
func (w *world) awaitFilled(n *node) time.Duration {
	w.t.Helper()
	began := time.Now()
	for !n.isFilled() {
		require.Less(w.t, time.Since(began), time.Hour)
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began)
}

func (n *node) problems() (codes []string) {
	for _, p := range n.keeper.Problems() {
		codes = append(codes, p.Code)
	}
	return codes
}
