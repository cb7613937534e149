package server

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/offer"
)

func TestImageFlagsReadProxyVariables(t *testing.T) {
	t.Parallel()
	env := map[string]string{"http_proxy": "lower:3128", "HTTPS_PROXY": "http://upper:3128", "https_proxy": "ignored", "no_proxy": ".example"}
	f := imageFlags{proxyResolves: true}
	p, err := f.proxy(func(name string) string { return env[name] })
	require.NoError(t, err)
	require.Equal(t, fetch.Proxy{HTTP: "lower:3128", HTTPS: "http://upper:3128", NoProxy: ".example", ResolvesNames: true}, p)
	_, err = f.proxy(func(string) string { return "ftp://proxy" })
	require.ErrorContains(t, err, "HTTP_PROXY")
}

func TestImageFlags_Config(t *testing.T) {
	dir := t.TempDir()
	good := filepath.Join(dir, "good.json")
	require.NoError(t, os.WriteFile(good, []byte(`{"auths":{"registry.example.org":{"auth":"bWU6c2VjcmV0OndvcmQ="}},"credHelpers":{"other.example":"other"}}`), 0o600))
	f := imageFlags{registries: []string{"registry.example.org", "127.0.0.1:5000"}, credentials: good, folders: []string{dir}, ca: good, disk: 100,
		pull: "Never", platform: "linux/arm/v6"}
	cfg, err := f.config()
	require.NoError(t, err)
	user, password, err := cfg.Store.Credentials(t.Context(), "registry.example.org")
	require.NoError(t, err)
	require.Equal(t, "me secret:word", user+" "+password)
	cfg.Store.Credentials, cfg.Store.Proxy = nil, fetch.Proxy{}
	require.Equal(t, image.Config{Store: image.StoreConfig{Pull: offer.PullNever, Architecture: "arm", Variant: "v6", MaxBytes: 100 << 20, Folders: []string{dir}, CAFile: good, Registries: []image.Registry{
		{Host: "registry.example.org"}, {Host: "127.0.0.1:5000"}}}}, cfg)
}

func TestImageFlags_MirrorsAndLimits(t *testing.T) {
	f := imageFlags{registries: []string{"docker.io"}, mirrors: []string{"docker.io=https://localhost/hub/"}, maxSize: 50 << 10, timeout: 3 * time.Hour}
	cfg, err := f.config()
	require.NoError(t, err)
	require.Equal(t, []image.Mirror{{Registry: "docker.io", Location: "localhost/hub"}}, cfg.Store.Mirrors)
	require.Equal(t, int64(50<<30), cfg.Store.MaxImage)
	require.Equal(t, 3*time.Hour, cfg.Store.Timeout)
	for flag, bad := range map[string]imageFlags{"--image-mirror": {mirrors: f.mirrors}, "--image-max-size": {maxSize: -1}, "--image-pull-timeout": {timeout: -1}} {
		_, err := bad.config()
		require.ErrorContains(t, err, flag)
	}
}
