package image

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/stretchr/testify/require"
)

// imageFor returns an image whose configuration names the architecture.
func imageFor(architecture, content string) *made {
	return makeImage(func(c *ocispec.Image, _ *ocispec.Manifest) { c.Architecture = architecture }, archive("a "+content))
}

// indexOf returns an index of the images, in that order.
func indexOf(images ...*made) *made {
	all := makeImage(nil)
	index := ocispec.Index{MediaType: ocispec.MediaTypeImageIndex}
	for _, m := range images {
		maps.Copy(all.blobs, m.blobs)
		maps.Copy(all.types, m.types)
		index.Manifests = append(index.Manifests, m.manifest)
	}
	all.manifest = all.add(ocispec.MediaTypeImageIndex, jsonOf(index))
	return all
}

func TestIndex_EntryWithoutAPlatform(t *testing.T) {
	t.Parallel()
	labelled := func(architecture string) *made {
		m := imageFor(architecture, "labelled")
		m.manifest.Platform = &ocispec.Platform{OS: "linux", Architecture: architecture}
		return m
	}
	ours, foreign, neutral := imageFor("amd64", "ours"), imageFor("arm64", "foreign"), imageFor("", "neutral")
	signature := makeImage(func(_ *ocispec.Image, m *ocispec.Manifest) { m.Config = ocispec.DescriptorEmptyJSON })
	missing := imageFor("arm64", "missing")
	clear(missing.blobs)

	for name, test := range map[string]struct{ index, want *made }{
		"nothing else fits":        {indexOf(labelled("arm64"), ours), ours},
		"a labelled entry wins":    {indexOf(ours, labelled("amd64")), labelled("amd64")},
		"its configuration counts": {indexOf(foreign, ours), ours},
		"for any architecture":     {indexOf(labelled("arm64"), neutral), neutral},
		"an artifact is no image":  {indexOf(signature, ours), ours},
		"a nested index":           {indexOf(labelled("arm64"), indexOf(labelled("amd64"))), labelled("amd64")},
		"an image before an index": {indexOf(indexOf(labelled("arm64")), ours), ours},
		"after a missing entry":    {indexOf(missing, ours), ours},
		"the only entry":           {indexOf(foreign), foreign},
		"for another machine":      {indexOf(labelled("arm64"), foreign), nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := layoutOf(t, map[string]*made{"latest": test.index})
			got, err := newStore(t, nil).Get(t.Context(), "c", "layout:"+dir)
			if test.want == nil {
				require.ErrorContains(t, err, "has no image for linux/amd64")
				return
			}
			require.NoError(t, err)
			require.Equal(t, string(test.want.manifest.Digest), got.Digest)
		})
	}
}

// A static file server that acts as a registry does not know the types of its files.
func TestManifest_ServedAsPlainJSON(t *testing.T) {
	t.Parallel()
	pull := func(m *made) (*unpackedImage, error) {
		for d := range m.types {
			m.types[d] = "application/json; charset=utf-8"
		}
		address := fakeRegistry(t, m, nil)
		s := newStore(t, func(c *StoreConfig) { c.Registries = []Registry{{Host: address}} })
		return s.Get(t.Context(), "c", address+"/team/app:v1")
	}

	image := imageFor("amd64", "b")
	for _, m := range []*made{indexOf(image), image} {
		got, err := pull(m)
		require.NoError(t, err)
		require.Equal(t, string(image.manifest.Digest), got.Digest)
	}

	_, err := pull(makeImage(func(_ *ocispec.Image, m *ocispec.Manifest) { m.MediaType = "" }))
	require.ErrorContains(t, err, `its manifest is of type "application/json"`)
}

func TestLayout_ThePlatformDecides(t *testing.T) {
	t.Parallel()
	entry := func(name, architecture string, labelled bool) *made {
		m := imageFor(architecture, name)
		m.manifest.Annotations = map[string]string{nameOfTag: name}
		if labelled {
			m.manifest.Platform = &ocispec.Platform{OS: "linux", Architecture: architecture}
		}
		return m
	}
	for name, c := range map[string]struct {
		tag     string
		entries []*made
		want    int
		refusal string
	}{
		"Tagged":        {":v1", []*made{entry("v1", "arm64", true), entry("v1", "amd64", true)}, 1, ""},
		"Latest":        {"", []*made{entry("latest", "arm64", true), entry("latest", "amd64", true)}, 1, ""},
		"Unlabelled":    {":v1", []*made{entry("v1", "arm64", false), entry("v1", "amd64", false)}, 1, ""},
		"Unnamed":       {"", []*made{entry("", "arm64", true), entry("", "amd64", true)}, 1, ""},
		"OnlyEntry":     {":v1", []*made{entry("v1", "arm64", true), entry("v2", "amd64", true)}, 0, ""},
		"AnotherImage":  {":v1", []*made{entry("web:v1", "amd64", false), entry("db:v1", "amd64", true)}, 0, ""},
		"NoneFits":      {":v1", []*made{entry("v1", "arm64", true), entry("v1", "s390x", true)}, 0, "has no image for linux/amd64"},
		"OnlyTag":       {"", []*made{entry("v1", "arm64", true), entry("v1", "amd64", true)}, 1, ""},
		"SeveralImages": {"", []*made{entry("v1", "amd64", true), entry("v1", "amd64", true)}, 0, "has several images"},
	} {
		t.Run(name, func(t *testing.T) {
			all := indexOf(c.entries...)
			dir := layoutOf(t, map[string]*made{"all": all})
			require.NoError(t, os.WriteFile(filepath.Join(dir, indexFile), all.blobs[all.manifest.Digest], 0o644))

			got, err := newStore(t, nil).Get(t.Context(), "c", "layout:"+dir+c.tag)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, string(c.entries[c.want].manifest.Digest), got.Digest)
		})
	}
}
