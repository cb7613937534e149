package fileserver

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
)

// A request by path reads the tree from the store only until it has read an intact copy.
func TestServer_ReadsATreeOnceForAllItsFiles(t *testing.T) {
	r := newRig(t)
	intact, err := json.Marshal(files.Tree{Entries: []files.Entry{
		{Path: "one", Ref: r.put("a", files.KindFile, "1")}, {Path: "two", Ref: r.put("a", files.KindFile, "2")}, {Path: "dir"},
	}})
	require.NoError(t, err)
	damaged := strings.NewReplacer("one", "two", "two", "one").Replace(string(intact))
	tree := r.put("a", files.KindTree, string(intact))
	ref, err := files.Parse(tree)
	require.NoError(t, err)
	store := func(content string) {
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, r.server.storeKey(ref.Key())), []byte(content), 0o600))
	}
	get := func(who, path string) (n int, err error) {
		err = r.as(who).Do(t.Context(), http.MethodGet, "/"+string(tree)+"?path="+path, nil, &n)
		return n, err
	}

	store(damaged)
	_, err = get("a", "one")
	require.ErrorContains(t, err, "the tree is damaged")
	store(string(intact))
	n, err := get("a", "one")
	require.NoError(t, err)
	require.Equal(t, 1, n)

	store(damaged) // so that another read would fail
	n, err = get("a", "two")
	require.NoError(t, err)
	require.Equal(t, 2, n)
	_, err = get("a", "dir")
	require.Equal(t, http.StatusGone, files.StatusOf(err))
	_, err = get("stranger", "two")
	require.Equal(t, http.StatusForbidden, files.StatusOf(err))
}
