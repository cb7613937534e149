package image

import (
	"strings"
	"testing"

	distribution "github.com/distribution/reference"
	"github.com/stretchr/testify/require"
)

// Short names lead to a public registry, so they are only parsed here and never pulled.
func TestParseShortNames(t *testing.T) {
	hash := "sha256:" + strings.Repeat("0a", 32)
	for _, hub := range []string{"docker.io", "index.docker.io", "registry-1.docker.io"} {
		cfg := StoreConfig{Registries: []Registry{{Host: hub}, {Host: "inhouse"}, {Host: "localhost"}}}
		for text, want := range map[string]string{
			"nginx":                         "docker.io/library/nginx:latest",
			"nginx:1":                       "docker.io/library/nginx:1",
			"nginx:1.27@" + hash:            "docker.io/library/nginx@" + hash,
			"bitnami/redis:7":               "docker.io/bitnami/redis:7",
			"docker.io/nginx":               "docker.io/library/nginx:latest",
			"index.docker.io/library/nginx": "docker.io/library/nginx:latest",
			"inhouse/app":                   "inhouse/app:latest",
			"localhost/app":                 "localhost/app:latest",
		} {
			ref, err := parse(cfg, text)
			require.NoError(t, err, text)
			require.Equal(t, want, ref.name)
			require.Equal(t, want, canonicalHost(ref.registry.Host)+want[strings.IndexByte(want, '/'):])
		}
	}
}

// FuzzExpand checks that every name that Docker's parser accepts means the same here.
func FuzzExpand(f *testing.F) {
	for _, text := range []string{"nginx", "a/b:1", "Host/b", "h:5000/a__b/c-d:V_1.2", "[::1]:5000/a", "localhost", "localhost:5000", "a.b", "a_b.c/d",
		"index.docker.io/a@sha256:" + strings.Repeat("0a", 32), "A", "a//b", "a:"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		host, name, tag, ok := splitName(expand(nil, text))
		want, err := distribution.ParseDockerRef(text)
		if err != nil || host == dockerHub && strings.HasPrefix(text, dockerHubAPI) {
			return
		}
		separator := ":"
		if d, pinned := want.(distribution.Digested); pinned {
			if separator = "@"; d.Digest().Algorithm() != "sha256" {
				return
			}
		}
		require.True(t, ok, text)
		require.Equal(t, want.String(), host+"/"+name+separator+tag)
	})
}

func TestChooseVariant(t *testing.T) {
	var all index
	for _, name := range []string{"arm/v5", "arm/v7", "arm/v6", "amd64/v3", "amd64/", "amd64/v2", "arm64/v9", "arm64/v8", "ppc64le/power9", "unknown/"} {
		architecture, variant, _ := strings.Cut(name, "/")
		all.Manifests = append(all.Manifests, descriptor{Digest: name, Platform: &platform{OS: "linux", Architecture: architecture, Variant: variant}})
	}
	for machine, want := range map[string]string{"arm/": "arm/v7", "arm/v6": "arm/v6", "arm/v8": "arm/v7", "amd64/": "amd64/", "amd64/v2": "amd64/v2",
		"amd64/v4": "amd64/v3", "arm64/": "arm64/v8", "arm64/v8.2": "arm64/v8", "arm64/v9": "arm64/v9", "ppc64le/": "ppc64le/power9"} {
		architecture, variant, _ := strings.Cut(machine, "/")
		got, err := StoreConfig{Architecture: architecture, Variant: variant}.choose(t.Context(), nil, jsonOf(all))
		require.NoError(t, err, machine)
		require.Equal(t, want, got.Digest, machine)
	}
	_, err := StoreConfig{Architecture: "arm", Variant: "v4"}.choose(t.Context(), nil, jsonOf(all))
	require.ErrorContains(t, err, "has no image for linux/arm/v4 (there: linux/arm/v5, ")
	require.ErrorContains(t, StoreConfig{Dir: "/x", Variant: "fast"}.Validate(), `Variant is "fast"`)
}
