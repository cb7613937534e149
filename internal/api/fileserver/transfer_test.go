//go:build unix

package fileserver

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

// Anybody can write another tenant's space and a guessed digest into a value.
func TestRenew_SaysNothingOfOtherTenants(t *testing.T) {
	r := newRig(t)
	secret := r.put("a", files.KindFile, "secret")
	for who, want := range map[string]bool{"a": true, "b": false} {
		var got files.Renewed
		value := r.put(who, files.KindValue, string(secret))
		require.NoError(t, r.as(who).Do(t.Context(), http.MethodPost, "/renew", []offer.FileRef{value}, &got))
		require.Equal(t, want, got.Complete)
	}
}

func TestUpload_ListsEveryFileOfOneContent(t *testing.T) {
	r := newRig(t)
	selection, root := selectFiles(t, 2)
	require.NoError(t, root.Mkdir("d", 0o700))
	require.NoError(t, root.Symlink("../0", "d/link"))
	require.NoError(t, selection.Add(root, "d", "d"))
	ref, err := r.as("a").Upload(t.Context(), selection, nil)
	require.NoError(t, err)
	tree, err := r.as("a").Tree(t.Context(), ref)
	require.NoError(t, err)
	require.Equal(t, r.put("a", files.KindFile, "0"), tree.Entries[3].Ref)
}

func TestFetch_CreatesAndReplacesSmallFiles(t *testing.T) {
	r, dir := newRig(t), t.TempDir()
	modified := time.Unix(1_600_000_000, 0)
	for _, text := range []string{"created", "", "replaced"} {
		entries := []files.Entry{{Path: "d", Mode: 0o700}}
		for _, name := range []string{"a", "d/a", "d/b", "implied/a", "implied/b", "z"} {
			entries = append(entries, files.Entry{Path: name, Mode: 0o500, Modified: modified.UnixNano(), Ref: r.put("a", files.KindFile, text)})
		}
		require.NoError(t, r.as("a").Fetch(t.Context(), entries, dir, true, func(int, int64) {}))
		for _, e := range entries[1:] {
			data, err := os.ReadFile(filepath.Join(dir, e.Path))
			require.NoError(t, err)
			require.Equal(t, text, string(data))
			info, err := os.Stat(filepath.Join(dir, e.Path))
			require.NoError(t, err)
			require.Equal(t, fs.FileMode(0o500), info.Mode())
			require.True(t, modified.Equal(info.ModTime()))
		}
	}
}
