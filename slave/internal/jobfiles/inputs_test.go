package jobfiles

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// An inputRig is the part of a slave that provides inputs, with a leader that serves some files.
type inputRig struct {
	t *testing.T
	s *Store

	mu        sync.Mutex
	content   map[string]string // by reference
	downloads map[string]int    // by content
}

func newInputRig(t *testing.T) *inputRig {
	r := &inputRig{t: t, content: map[string]string{}, downloads: map[string]int{}}
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if content, signed := r.content[path.Base(req.URL.Path)]; signed {
			r.downloads[content]++
			_, _ = io.WriteString(w, content)
		} else {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(leader.Close)
	route := files.NewRoute(func(context.Context) (string, error) { return leader.Listener.Addr().String(), nil },
		func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		})
	const free = 10 << 30
	r.s = Open(Env{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Route: route, Failures: new(streak.Set),
		Space: func() (workdir.Space, uint64) { return workdir.Space{Free: free, Total: 2 * free}, 0 },
		MakeRoom: func(_ context.Context, bytes uint64) {
			if bytes > free {
				r.s.EmptyCache()
			}
		}})
	t.Cleanup(r.s.Close)
	return r
}

func (r *inputRig) store(kind files.Kind, text string) offer.FileRef {
	content, _ := files.Hash(kind, strings.NewReader(text))
	ref := files.Ref{Content: content, Space: files.SpaceOf(""), MAC: strings.Repeat("0", 32)}.Text()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.content[string(ref)] = text
	return ref
}

func (r *inputRig) tree(entries ...files.Entry) offer.FileRef {
	data, _ := json.Marshal(files.Tree{Entries: entries})
	return r.store(files.KindTree, string(data))
}

func (r *inputRig) provide(tree offer.FileRef) (sandbox string, err error) {
	sandbox = r.t.TempDir()
	r.s.Expect(sandbox, sandbox, &offer.Files{Inputs: []offer.Input{{Ref: tree}}})
	return sandbox, inputProvider{r.s}.Provide(r.t.Context(), &isolation.Spec{Container: sandbox, Sandbox: sandbox}, &isolation.Plan{})
}

func TestInputs_TasksShareOneDownload(t *testing.T) {
	r := newInputRig(t)
	tree := r.tree(files.Entry{Path: "in", Mode: 0o644, Ref: r.store(files.KindFile, "shared")})
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			sandbox, err := r.provide(tree)
			assert.NoError(t, err)
			got, _ := os.ReadFile(sandbox + "/in")
			assert.Equal(t, "shared", string(got))
		})
	}
	wg.Wait()
	require.Equal(t, 1, r.downloads["shared"])
}

// Anybody who may upload can write any size into a tree.
func TestInputs_WrongSizeFreesNoSpace(t *testing.T) {
	r := newInputRig(t)
	ref, err := files.Parse(r.store(files.KindFile, "small"))
	require.NoError(t, err)
	ref.Size = 15 << 30
	_, err = r.provide(r.tree(files.Entry{Path: "in", Ref: ref.Text()}))
	require.ErrorContains(t, err, "403")
	require.NotEmpty(t, r.s.cache.entries, "making room would have emptied the cache")
}

func TestInputs_ImpliedDirectoriesCount(t *testing.T) {
	r := newInputRig(t)
	var entries []files.Entry
	for i := range maxInputFiles/100 + 1 {
		entries = append(entries, files.Entry{Path: fmt.Sprint(i) + strings.Repeat("/d", 100)})
	}
	_, err := r.provide(r.tree(entries...))
	require.ErrorContains(t, err, "too many")
}

func TestFunctionFiles_TenantsHaveTheirOwnLimit(t *testing.T) {
	r := newInputRig(t)
	handler, entered, finish := r.s.functionFiles(), make(chan struct{}), make(chan struct{})
	renew := func(tenant string, body io.Reader) int {
		w, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, files.Path+"/renew", body)
		req.Header.Set("Authorization", r.s.Token(tenant))
		handler.ServeHTTP(w, req)
		return w.Code
	}
	var wg sync.WaitGroup
	for range maxTenantTransfers {
		wg.Go(func() { renew("a", slowBody{entered, finish}) })
		<-entered
	}
	assert.Equal(t, http.StatusTooManyRequests, renew("a", strings.NewReader("[]")))
	assert.Equal(t, http.StatusOK, renew("b", strings.NewReader("[]")))
	close(finish)
	wg.Wait()
	require.Equal(t, http.StatusOK, renew("a", strings.NewReader("[]")))
}

type slowBody struct{ entered, finish chan struct{} }

func (b slowBody) Read([]byte) (int, error) {
	b.entered <- struct{}{}
	<-b.finish
	return 0, io.ErrUnexpectedEOF
}
