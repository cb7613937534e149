package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestLayer_OfZerosIsBoundedByTheDiskAlone(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	m := makeImage(nil, archive("zeros "+strings.Repeat("\x00", 100<<20)))
	ref := "layout:" + layoutOf(t, map[string]*made{"latest": m})
	_, err := newStore(t, nil).Get(t.Context(), "c", ref)
	require.NoError(t, err)

	for _, limit := range []func(*StoreConfig){func(c *StoreConfig) { c.MaxImage = 1 << 20 }, func(c *StoreConfig) { c.MaxBytes = 1 << 20 }} {
		s := newStore(t, limit)
		_, err = s.Get(t.Context(), "c", ref)
		require.ErrorContains(t, err, `entry "zeros": more than 1048576 bytes when unpacked`)
		require.ErrorContains(t, err, sizeAdvice)
		clean(t, s)
	}
}

func TestLayer_EntriesBelowItsOwnLinks(t *testing.T) {
	t.Parallel()
	get := func(lines ...string) (*unpackedImage, error) {
		m := makeImage(nil, archive("usr/lib/old o"), archive(lines...))
		return newStore(t, nil).Get(t.Context(), "c", "layout:"+layoutOf(t, map[string]*made{"latest": m}))
	}

	u, err := get("lib -> usr/lib", "lib/a a", "lib/.wh.old", "usr/abs -> /lib", "usr/abs/sub/b b", "same => lib/a",
		"up -> lib/../../../..", "up/c c", "replaced -> usr", "replaced/", "replaced/d d")
	require.NoError(t, err)
	require.Equal(t, []string{"c c", "lib -> usr/lib", "replaced/", "replaced/d d", "same a", "up -> lib/../../../..",
		"usr/", "usr/abs -> /lib", "usr/lib/", "usr/lib/a a", "usr/lib/sub/", "usr/lib/sub/b b"}, flat(t, u))

	outside := t.TempDir()
	for _, target := range []string{outside, strings.Repeat("../", 20) + outside} {
		u, err = get("out -> "+target, "out/x x")
		require.NoError(t, err)
		require.Contains(t, flat(t, u), outside[1:]+"/x x")
		require.NoFileExists(t, filepath.Join(outside, "x"))
	}
}

func TestArchive_MayBeCompressed(t *testing.T) {
	t.Parallel()
	plain, err := os.ReadFile(saved(t, makeImage(nil, archive("a b")), "v1"))
	require.NoError(t, err)
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	defer encoder.Close()
	get := func(content []byte) (*unpackedImage, error) {
		path := filepath.Join(t.TempDir(), "image")
		require.NoError(t, os.WriteFile(path, content, 0o644))
		return newStore(t, nil).Get(t.Context(), "c", "archive:"+path)
	}

	for _, content := range [][]byte{gz(plain), encoder.EncodeAll(plain, nil)} {
		u, err := get(content)
		require.NoError(t, err)
		require.Equal(t, []string{"a b"}, flat(t, u))
	}
	_, err = get([]byte(strings.Repeat("BZh9", 200)))
	require.ErrorContains(t, err, "plain or compressed with gzip or zstd")
}

func TestArchive_OfSeveralImagesListsTheirTags(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const list = `[{"RepoTags": ["app:v1", "app:stable"]}, {"RepoTags": ["db:v2"]}, {}]`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "manifest.json"), []byte(list), 0o644))
	m := makeImage(nil, archive("a b"))
	docker, oci := "archive:"+tarOf(t, dir), "layout:"+layoutOf(t, map[string]*made{"v1": m, "v2": m})

	for ref, want := range map[string]string{
		docker:         "has several images; add :TAG to the reference, without the image's name (there: app:v1, app:stable, db:v2, one without a tag)",
		docker + ":v3": `has no image of tag "v3" (there: app:v1, app:stable, db:v2`,
		oci:            "without the image's name (there: v1, v2)",
	} {
		_, err := newStore(t, nil).Get(t.Context(), "c", ref)
		require.ErrorContains(t, err, want)
	}
}

func TestArchive_OfImagesWithOneTagAdvisesNoTag(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const list = `[{"RepoTags": ["web:latest"]}, {"RepoTags": ["localhost:5000/db:latest"]}]`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "manifest.json"), []byte(list), 0o644))

	_, err := newStore(t, nil).Get(t.Context(), "c", "archive:"+tarOf(t, dir))
	require.ErrorContains(t, err, `has several images of tag "latest", which selects only the first`)
}
