package image

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A reference is what an image was asked for by.
type reference struct {
	folder   string // of a layout or a tarball: the allowed folder
	path     string // and the path in there
	archive  bool
	registry Registry
	origin   string // the registry's host, if this is the image's name at a mirror
	name     string // in the registry, as Opener takes it
	tag      string // or a digest; empty: the only one there is
}

// notAllowed is what the slave's configuration says no to, in words.
type notAllowed string

func (n notAllowed) Error() string { return string(n) }

var errMalformed = errors.New("is not the name of an image (allowed: [HOST/]NAME[:TAG][@DIGEST] with NAME in lower case, layout:/DIRECTORY or archive:/FILE)")

// ValidateReference returns an error if text is the name of no image, whichever registries and
// directories a slave allows. It does no I/O.
func ValidateReference(text string) error {
	host, _, _ := strings.Cut(text, "/") // a slave may have a registry of that name
	if _, err := parse(StoreConfig{Registries: []Registry{{Host: host}}}, text); errors.Is(err, errMalformed) {
		return err
	}
	return nil
}

// parse reads a reference and finds out whether it may be used.
func parse(c StoreConfig, text string) (*reference, error) {
	kind, path, local := strings.Cut(text, ":/")
	if !local || kind != "layout" && kind != "archive" {
		return parseRegistry(c, text)
	}
	r := &reference{archive: kind == "archive"}
	path = "/" + path
	if i := strings.LastIndexByte(path, ':'); i > strings.LastIndexByte(path, '/') {
		path, r.tag = path[:i], path[i+1:]
	}
	for _, dir := range c.Folders {
		if rel, err := filepath.Rel(dir, filepath.Clean(path)); err == nil && filepath.IsLocal(rel) {
			r.folder, r.path = dir, rel
			return r, nil
		}
	}
	if len(c.Folders) == 0 {
		return nil, notAllowed("this slave allows no images from its local disk")
	}
	return nil, notAllowed("this slave allows no images there (allowed: below " + strings.Join(c.Folders, ", ") + ")")
}

// Docker Hub's name in references, and the host that serves it.
const (
	dockerHub    = "docker.io"
	dockerHubAPI = "registry-1.docker.io"
)

func canonicalHost(host string) string {
	if host == "index.docker.io" || host == dockerHubAPI {
		return dockerHub
	}
	return host
}

// expand completes a short name as Docker does: nginx:1 is docker.io/library/nginx:1. A first
// component that is one of the slave's registries stays a host, also without a dot or a port.
//
// The tests compare this and splitName with github.com/distribution/reference. That package is not
// linked, because it compiles regular expressions at the start of every process of a task.
func expand(registries []Registry, text string) string {
	host, rest, ok := strings.Cut(text, "/")
	named := slices.ContainsFunc(registries, func(r Registry) bool { return r.Host == host })
	if !ok || !named && !strings.ContainsAny(host, ".:") && host != "localhost" && host == strings.ToLower(host) {
		host, rest = dockerHub, text
	}
	if host = canonicalHost(host); host == dockerHub && !strings.Contains(rest, "/") {
		rest = "library/" + rest
	}
	return host + "/" + rest
}

// canonical is the same for all spellings of a reference.
func (r *reference) canonical() string {
	if r.folder == "" {
		return r.name
	}
	return filepath.Join(r.folder, r.path) + ":" + r.tag
}

// pinned reports whether the reference names an image of a registry by digest.
func (r *reference) pinned() bool { return r.folder == "" && isDigest(r.tag) }

func parseRegistry(c StoreConfig, text string) (*reference, error) {
	host, name, tag, ok := splitName(expand(c.Registries, text))
	if !ok {
		return nil, errMalformed
	}
	r := &reference{name: host + "/" + name + ":" + tag, tag: tag}
	if isDigest(tag) {
		r.name = host + "/" + name + "@" + tag
	}
	var hosts []string
	for _, reg := range c.Registries {
		if canonicalHost(reg.Host) == host {
			r.registry = reg
			return r, nil
		}
		hosts = append(hosts, reg.Host)
	}
	if len(hosts) == 0 {
		return nil, notAllowed("this slave pulls from no registry")
	}
	return nil, notAllowed(fmt.Sprintf("this slave does not pull from registry %s (allowed: %s)", host, strings.Join(hosts, ", ")))
}

// splitName takes the name of an image in a registry apart: HOST/NAME[:TAG][@DIGEST], where a digest goes before a tag.
func splitName(text string) (host, name, tag string, ok bool) {
	host, name, ok = strings.Cut(text, "/")
	if !ok || host == "" || strings.ContainsAny(host, "@?#%") {
		return "", "", "", false
	}
	name, digest, hashed := strings.Cut(name, "@")
	if hashed && !isDigest(digest) {
		return "", "", "", false
	}
	tag = "latest"
	if i := strings.LastIndexByte(name, ':'); i >= 0 {
		name, tag = name[:i], name[i+1:]
	}
	if !isTag(tag) {
		return "", "", "", false
	}
	for part := range strings.SplitSeq(name, "/") {
		if !isPart(part) {
			return "", "", "", false
		}
	}
	if hashed {
		tag = digest
	}
	return host, name, tag, true
}

const (
	lower  = "abcdefghijklmnopqrstuvwxyz0123456789"
	tagged = lower + "ABCDEFGHIJKLMNOPQRSTUVWXYZ_"
)

func isTag(s string) bool {
	return len(s) > 0 && len(s) <= 128 && strings.Contains(tagged, s[:1]) && strings.Trim(s, tagged+".-") == ""
}

// isPart reports whether a part of a name is letters and digits with separators only between them: a point, one or two underlines, or any
// number of hyphens.
func isPart(s string) bool {
	for s != "" {
		rest := strings.TrimLeft(s, lower)
		if rest == s {
			return false
		}
		if s = rest; s == "" {
			return true
		}
		next := strings.TrimLeft(s, "._-")
		switch separator := s[:len(s)-len(next)]; {
		case separator == "." || separator == "_" || separator == "__" || strings.Trim(separator, "-") == "" && separator != "":
		default:
			return false
		}
		if s = next; s == "" {
			return false
		}
	}
	return false
}

// open opens a file of the slave's disk, in an allowed folder.
func (r *reference) open() (*os.File, error) {
	root, err := os.OpenRoot(r.folder)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return openFile(root, r.path)
}

// root opens a folder of the slave's disk, in an allowed folder.
func (r *reference) root() (*os.Root, error) {
	root, err := os.OpenRoot(r.folder)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.OpenRoot(r.path)
}

func isDigest(s string) bool {
	hex, ok := strings.CutPrefix(s, "sha256:")
	return ok && len(hex) == 64 && strings.Trim(hex, "0123456789abcdef") == ""
}

// hexOf is the part of a digest that names files.
func hexOf(digest string) (string, error) {
	if !isDigest(digest) {
		return "", fmt.Errorf("digest %.80q is not allowed (allowed: sha256: and 64 digits)", digest)
	}
	return digest[len("sha256:"):], nil
}
