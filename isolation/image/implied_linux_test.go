package image

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// impliedImage has a first layer with /tmp and directories of user 101, and later layers that add
// files to them without directory entries.
func impliedImage(t *testing.T) string {
	var base bytes.Buffer
	w := tar.NewWriter(&base)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "tmp/", Typeflag: tar.TypeDir, Mode: 0o1777}))
	for _, name := range []string{"data/", "data/deep/", "anew/", "listed/"} {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: 0o750, Uid: 101, Gid: 101}))
	}
	require.NoError(t, w.Close())
	m := makeImage(nil, base.Bytes(), archive("tmp/a a", "data/deep/b b", "listed/c c", ".wh.anew "), archive("tmp/d d", "anew/e e", "listed/"))
	return "layout:" + layoutOf(t, map[string]*made{"latest": m})
}

var impliedModes = map[string]fs.FileMode{"tmp": 0o777 | fs.ModeSticky, "data": 0o750, "data/deep": 0o750, "anew": 0o755, "listed": 0o755}

func requireImpliedModes(t *testing.T, root string) {
	for name, mode := range impliedModes {
		st, err := os.Stat(filepath.Join(root, name))
		require.NoError(t, err)
		require.Equal(t, mode|fs.ModeDir, st.Mode(), name)
	}
}

func TestFlatten_ImpliedDirectoriesKeepTheirMode(t *testing.T) {
	t.Parallel()
	s := newStore(t, nil)
	u, err := s.Get(t.Context(), "c", impliedImage(t))
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, flatten(t.Context(), u, dir, nil))
	requireImpliedModes(t, dir)
}

func TestIsolator_ImpliedDirectoriesKeepOwnerAndMode(t *testing.T) {
	both(t, func(t *testing.T, change func(*Config)) {
		i := newIsolator(t, change)
		_, plan, err := withImage(t, i, "c-1", impliedImage(t), nil)
		require.NoError(t, err)
		requireImpliedModes(t, plan.Rootfs)
		require.Equal(t, [2]int{101, 101}, ownerOf(t, plan.Rootfs, "data/deep"))
		require.Equal(t, [2]int{0, 0}, ownerOf(t, plan.Rootfs, "anew"))
		require.NoError(t, i.Cleanup(ctx, "c-1"))
	})
}

// The fixture is the layer.json of the second layer of impliedImage.
func TestLayerInfo_StoredImpliedDirectories(t *testing.T) {
	var info layerInfo
	require.NoError(t, new(imageStore).read("testdata/layer-implied.json", &info))
	require.Equal(t, []string{"data", "listed", "tmp", "data/deep"}, info.Implied)
}
