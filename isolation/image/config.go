package image

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/offer"
)

// StoreConfig is the configuration of the store of unpacked images. Only Dir is required.
type StoreConfig struct {
	// Dir is the absolute path of the store's folder, which belongs to it alone. Required.
	Dir string
	// MaxBytes is how much the store may hold, unpacked, with 4 KiB for each file, folder and link beside its content: images that nobody uses are
	// thrown out for new ones, and where all are in use, new ones are refused. Defaults to a quarter of Dir's
	// file system, and at least 20 GiB.
	MaxBytes int64
	// MaxImage bounds each image, packed and unpacked, in bytes, counted likewise. Defaults to all of MaxBytes.
	MaxImage int64
	// MaxLayers bounds the layers of an image. Defaults to 128.
	MaxLayers int
	// MaxEntries bounds the files, folders and links of an image, over all its layers. Defaults to 2,000,000.
	MaxEntries int
	// Timeout bounds a pull from one registry or mirror. Defaults to 1 h, which doubles for an image
	// each time that its pull times out, up to 64 h.
	Timeout time.Duration
	// Setuid keeps setuid and setgid bits. Defaults to false: they are stripped.
	Setuid bool

	// Registries are the hosts, with ports where these are not 443, that images may be pulled from: over https, or over http where the host is
	// a loopback address or localhost. They need a program that has called UseRegistry. Defaults to none.
	Registries []Registry
	// Mirrors are tried in order before their registries. Defaults to none.
	Mirrors []Mirror
	// Folders are where layout: and archive: references may lead, by absolute path. Defaults to none.
	Folders []string
	// CAFile is a file of certificates, in PEM, that are trusted beside the system's. Defaults to none.
	CAFile string
	// Proxy names the HTTP proxies for pulls. Defaults to none.
	Proxy fetch.Proxy
	// Holder holds each process that looks at what others have made to one processor and to Memory. Defaults to none; a slave whose tasks are held
	// by isolator cgroup uses that.
	Holder fetch.Holder `json:"-"` // the job of such a process holds the rest
	// Memory is how much such a process may use, in bytes, with what it writes as far as that is not on disk yet. Defaults to 512 MiB.
	Memory int64
	// Architecture is whose images are chosen where there are several, in the words of Go. Defaults to this machine's.
	Architecture string
	// Variant is the highest variant of Architecture that this machine runs, such as "v3" for amd64 or
	// "v6" for arm. Defaults to v1 for amd64, v8 for arm64 and v7 for arm.
	Variant string

	// Pull is the policy for tasks that name none. Defaults to offer.PullDefault: a tag is looked up
	// for every launch, and the cached image is used while its registry is unavailable.
	Pull offer.PullPolicy
	// LookupTimeout bounds that lookup where a cached image could be used. Defaults to 10 s.
	LookupTimeout time.Duration
	// Credentials returns the login for a registry without User and Password, before each pull. An
	// empty user pulls anonymously. See registry.DockerCredentials. Defaults to none.
	Credentials func(ctx context.Context, host string) (user, password string, err error) `json:"-"`
}

// A Registry is one that images may be pulled from.
type Registry struct {
	Host           string // with a port where that is not 443, such as "127.0.0.1:5000"; "docker.io" also serves short names
	User, Password string // empty means to ask as nobody
}

// withDefaults takes the size of Dir's file system, in bytes.
func (c StoreConfig) withDefaults(disk int64) StoreConfig {
	c.MaxBytes = cmp.Or(c.MaxBytes, max(disk/4, 20<<30))
	c.MaxImage = cmp.Or(c.MaxImage, max(c.MaxBytes, 10<<30)) // layers that only together exceed a small store report it as full
	c.MaxLayers = cmp.Or(c.MaxLayers, 128)
	c.MaxEntries = cmp.Or(c.MaxEntries, 2_000_000)
	c.Memory = cmp.Or(c.Memory, 512<<20)
	c.Timeout = cmp.Or(c.Timeout, time.Hour)
	c.LookupTimeout = cmp.Or(c.LookupTimeout, 10*time.Second)
	c.Architecture = cmp.Or(c.Architecture, runtime.GOARCH)
	return c
}

// Validate reports the first field that cannot be used.
func (c StoreConfig) Validate() error {
	bad := func(field, format string, args ...any) error {
		return fmt.Errorf("image: config: %s %s", field, fmt.Sprintf(format, args...))
	}
	if !filepath.IsAbs(c.Dir) || filepath.Clean(c.Dir) == "/" {
		return bad("Dir", "is %q (allowed: the absolute path of a directory)", c.Dir)
	}
	for i, f := range c.Folders {
		if !filepath.IsAbs(f) {
			return bad(fmt.Sprintf("Folders[%d]", i), "is %q (allowed: an absolute path)", f)
		}
	}
	if len(c.Registries) > 0 && opener.Load() == nil {
		return bad("Registries", "has %d entries, but this program has not called image.UseRegistry (allowed: none)", len(c.Registries))
	}
	for i, r := range c.Registries {
		if r.Host == "" {
			return bad(fmt.Sprintf("Registries[%d].Host", i), "is empty (allowed: a host, with a port where that is not 443)")
		}
	}
	for i, m := range c.Mirrors {
		if err := m.Validate(c.Registries); err != nil {
			return fmt.Errorf("image: config: Mirrors[%d]: %w", i, err)
		}
	}
	if _, ok := variantLevel(c.Architecture, c.Variant); !ok {
		return bad("Variant", "is %q (allowed: v and a number, such as v3 or v8.2)", c.Variant)
	}
	if c.Pull > offer.PullNever {
		return bad("Pull", "is %d (allowed: default, always, if-not-present, never)", c.Pull)
	}
	if err := c.Proxy.Validate(); err != nil {
		return fmt.Errorf("image: config: Proxy.%w", err)
	}
	for _, n := range []struct {
		field string
		value int64
	}{{"MaxBytes", c.MaxBytes}, {"MaxImage", c.MaxImage}, {"MaxLayers", int64(c.MaxLayers)}, {"MaxEntries", int64(c.MaxEntries)}, {"Timeout", int64(c.Timeout)},
		{"Memory", c.Memory}, {"LookupTimeout", int64(c.LookupTimeout)}} {
		if n.value < 0 {
			return bad(n.field, "is %d (allowed: more than zero)", n.value)
		}
	}
	return nil
}

// loopback reports whether a registry is on this machine, so that plain text is as good as any.
func loopback(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// runSettings are what an image says about what is to be run in it.
type runSettings struct {
	Entrypoint []string
	Cmd        []string
	Env        []string // NAME=value
	WorkingDir string   // absolute in the container; empty means /
	User       string   // by name or number, with :GROUP if it names one; empty means that the image does not say
	StopSignal string   // such as SIGQUIT or 3; empty means SIGTERM

	Volumes map[string]struct{} `json:",omitempty"` // paths that must be directories
}

// Argv is what to run: the entry point with arguments, those of the image if there are none.
func (c runSettings) Argv(arguments []string) []string {
	if len(arguments) == 0 {
		arguments = c.Cmd
	}
	if slices.Equal(c.Entrypoint, []string{""}) { // how a Dockerfile clears that of its base image
		return slices.Clone(arguments)
	}
	return slices.Concat(c.Entrypoint, arguments)
}

// An unpackedImage is an image's layers as directories.
type unpackedImage struct {
	Digest string   // of its manifest; sha256: and 64 digits
	Layers []string // absolute paths of the folders, the lowest first; they are shared, and nobody may write there
	// Overlay says that whiteouts are in the layers in the form of overlayfs. Otherwise only flatten understands them. Where a layer removes
	// something from a folder that no lower layer has, overlayfs lists a name that cannot be opened.
	Overlay bool
	Config  runSettings

	inherited map[string]dirAttributes // see inheritedAttributes
}
