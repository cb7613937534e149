package image

import (
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/storage/unpack"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestLayer_RatioIsOfTheWholeLayer(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	noise, err := io.ReadAll(io.LimitReader(rand.NewChaCha8([32]byte{}), 1<<20))
	require.NoError(t, err)
	zeros := "zeros " + strings.Repeat("\x00", unpack.FreeBytes+1<<20)
	overstate := func(_ *ocispec.Image, m *ocispec.Manifest) { m.Layers[0].Size = 1 << 30 }
	dir := layoutOf(t, map[string]*made{
		"model": makeImage(nil, archive(zeros, "noise x"+string(noise))),
		"bomb":  makeImage(overstate, archive(zeros)),
	})

	s := newStore(t, nil)
	_, err = s.Get(t.Context(), "c", "layout:"+dir+":model")
	require.NoError(t, err)
	_, err = s.Get(t.Context(), "d", "layout:"+dir+":bomb")
	require.ErrorContains(t, err, "more than 200 times its size")
	clean(t, s)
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
