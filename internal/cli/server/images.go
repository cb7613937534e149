package server

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/image/registry"
)

// imageFlags say which images tasks may have.
type imageFlags struct {
	registries     []string
	credentials    string
	folders        []string
	ca             string
	mirrors        []string
	disk, maxSize  int64 // MB
	timeout        time.Duration
	pull, platform string
	proxyResolves  bool
}

func (f *imageFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringSliceVar(&f.registries, "image-registry", nil, "`HOST[:PORT]` of a registry that images of tasks may be pulled from, over https, or http on loopback;\nmay be repeated; docker.io also allows short names such as nginx:1; none by default")
	flags.StringVar(&f.credentials, "image-credentials", "", "`file` with logins for registries, a config.json as docker login writes it, with credential helpers;\nit is read for every pull; none by default")
	flags.StringVar(&f.ca, "image-ca", "", "`file` with certificates of registries, in PEM, trusted in addition to the system's; none by default")
	flags.StringSliceVar(&f.folders, "image-folder", nil, "`directory` that layout:/ and archive:/ images of tasks may be read from; may be repeated; none by default")
	flags.Int64Var(&f.disk, "image-disk", 0, "`MB` of disk for images, beyond which unused images are evicted; by default a quarter of the disk, and at least 20 GiB")
	flags.Int64Var(&f.maxSize, "image-max-size", 0, "`MB` that one image may have, unpacked; all of --image-disk by default")
	flags.DurationVar(&f.timeout, "image-pull-timeout", 0, "how long the pull of an image may take; by default 1h, doubled after each timeout of the same image")
	flags.StringSliceVar(&f.mirrors, "image-mirror", nil, "`REGISTRY=HOST[/PREFIX]` of a mirror to try before one of --image-registry; may be repeated; none by default")
	flags.StringVar(&f.pull, "image-pull", "default", "pull `POLICY` for tasks that name none: always, if-not-present, never, or default, which looks a tag up\nfor every launch and uses the cached image while the registry is unavailable")
	flags.StringVar(&f.platform, "image-platform", "", "`ARCH[/VARIANT]` to choose from multi-platform images, as in amd64/v3 or arm/v6; this machine's baseline by default")
	flags.BoolVar(&f.proxyResolves, "proxy-resolves-names", false, "pass host names that this machine cannot resolve to the proxy of HTTP_PROXY or HTTPS_PROXY, for images and URIs;\ntheir addresses are then not checked")
}

func (f *imageFlags) config() (image.Config, error) {
	var cfg image.Config
	for _, folder := range f.folders {
		abs, err := filepath.Abs(folder)
		if err != nil {
			return cfg, err
		}
		if st, err := shareddir.Glance(abs); !shareddir.IsSilent(err) && (err != nil || !st.IsDir()) {
			return cfg, cmdutil.BadFlag("image-folder", folder, "must be a directory that exists")
		}
		cfg.Store.Folders = append(cfg.Store.Folders, abs)
	}
	if err := f.setLimits(&cfg.Store); err != nil {
		return cfg, err
	}
	if f.ca != "" {
		abs, err := filepath.Abs(f.ca)
		if err != nil {
			return cfg, err
		}
		if st, err := os.Stat(abs); err != nil || !st.Mode().IsRegular() {
			return cfg, cmdutil.BadFlag("image-ca", f.ca, "must be a file that exists")
		}
		cfg.Store.CAFile = abs
	}
	if f.pull != "" && cfg.Store.Pull.UnmarshalText([]byte(f.pull)) != nil {
		return cfg, cmdutil.BadFlag("image-pull", f.pull, "must be default, always, if-not-present or never")
	}
	cfg.Store.Architecture, cfg.Store.Variant, _ = strings.Cut(strings.TrimPrefix(strings.ToLower(f.platform), "linux/"), "/")
	if (image.StoreConfig{Dir: "/any", Variant: cfg.Store.Variant}).Validate() != nil {
		return cfg, cmdutil.BadFlag("image-platform", f.platform, "must be ARCH or ARCH/VARIANT, as in arm64 or amd64/v3")
	}
	var err error
	if cfg.Store.Proxy, err = f.proxy(os.Getenv); err != nil {
		return cfg, err
	}
	if f.credentials != "" {
		if cfg.Store.Credentials, err = registry.DockerCredentials(f.credentials); err != nil {
			return cfg, cmdutil.BadFlag("image-credentials", f.credentials, "must be a config.json as docker login writes it, but "+err.Error())
		}
	}
	for _, host := range f.registries {
		// What is no host at all would never be met by the name of an image.
		if u, err := url.Parse("//" + host); err != nil || u.Host != host || u.Hostname() == "" {
			return cfg, cmdutil.BadFlag("image-registry", host, "must be HOST or HOST:PORT, as in registry.example.org or 127.0.0.1:5000")
		}
		cfg.Store.Registries = append(cfg.Store.Registries, image.Registry{Host: host})
	}
	for _, text := range f.mirrors {
		var m image.Mirror
		m.Registry, m.Location, _ = strings.Cut(text, "=")
		m.Location = strings.TrimSuffix(strings.TrimPrefix(m.Location, "https://"), "/")
		if err := m.Validate(cfg.Store.Registries); err != nil {
			return cfg, cmdutil.BadFlag("image-mirror", text, "must be REGISTRY=HOST[/PREFIX] for one of --image-registry, but "+err.Error())
		}
		cfg.Store.Mirrors = append(cfg.Store.Mirrors, m)
	}
	return cfg, nil
}

func (f *imageFlags) setLimits(cfg *image.StoreConfig) error {
	const sizes = "must be above zero and at most 1073741824, or 0 for the default"
	switch {
	case f.disk < 0 || f.disk > 1<<30:
		return cmdutil.BadFlag("image-disk", strconv.FormatInt(f.disk, 10), sizes)
	case f.maxSize < 0 || f.maxSize > 1<<30:
		return cmdutil.BadFlag("image-max-size", strconv.FormatInt(f.maxSize, 10), sizes)
	case f.timeout < 0:
		return cmdutil.BadFlag("image-pull-timeout", f.timeout.String(), "must be above zero, or 0 for the default")
	}
	cfg.MaxBytes = f.disk << 20
	cfg.MaxImage = f.maxSize << 20
	cfg.Timeout = f.timeout
	return nil
}

// proxy reads the proxies for images and URIs from the usual variables, in either letter case.
func (f *imageFlags) proxy(getenv func(string) string) (fetch.Proxy, error) {
	get := func(name string) string { return cmp.Or(getenv(name), getenv(strings.ToLower(name))) }
	p := fetch.Proxy{HTTP: get("HTTP_PROXY"), HTTPS: get("HTTPS_PROXY"), NoProxy: get("NO_PROXY"), ResolvesNames: f.proxyResolves}
	if err := p.Validate(); err != nil {
		return p, fmt.Errorf("HTTP_PROXY or HTTPS_PROXY: %w", err)
	}
	return p, nil
}
