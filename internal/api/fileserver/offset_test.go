package fileserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/filestore"
)

// A rangedStore refuses a range without bytes, as a bucket does.
type rangedStore struct{ filestore.Dir }

func (s rangedStore) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	if size, err := s.Size(ctx, key); err == nil && offset > 0 && offset >= size {
		return nil, errors.New("the requested range is not satisfiable")
	}
	return s.Dir.Get(ctx, key, offset)
}

func TestGet_AnOffsetMayBeTheSize(t *testing.T) {
	r := newRig(t)
	r.server.content.store = rangedStore{filestore.Dir(r.dir)}
	ref := r.put("a", files.KindFile, "abc")
	for offset, want := range []string{"abc", "bc", "c", ""} {
		request := httptest.NewRequest(http.MethodGet, fmt.Sprintf("/filestore/%s?offset=%d", ref, offset), nil)
		w := httptest.NewRecorder()
		r.server.ServeHTTP(w, request.WithContext(r.actAs(t.Context(), "a")))
		require.Equal(t, http.StatusOK, w.Code, w.Body.String())
		require.Equal(t, want, w.Body.String())
	}
}
