package image

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/offer"
)

// A resolution is the content of names/HEX.json: the image that a reference last stood for.
type resolution struct {
	Reference string
	Digest    string
	Source    string // the fingerprint of a local layout or archive; empty if there is none
	// Top is the digest that the registry gave for the reference, which may be that of an index.
	Top string `json:",omitempty"`
	// Revision is the readerRevision that chose the image and read its settings.
	Revision int `json:",omitempty"`
}

// readerRevision grows when an unchanged source gives another result than before, so that the next
// lookup reads it again. Revision 0 ignored volumes, and the platforms of a layout's entries.
const readerRevision = 1

// outdated stands for the digest of an image that an older revision has read. It equals no other.
const outdated = "outdated"

// An unavailableError says that a registry gave no answer about an image, as opposed to a refusal.
type unavailableError struct{ error }

// mirrorTimeouts is how many LookupTimeouts a mirror has for an image that is not cached. It may
// have to ask the registry first.
const mirrorTimeouts = 3

// A request is a container's need for an image.
type request struct {
	container string
	text      string // the reference as the task has it
	ref       *reference
	policy    offer.PullPolicy

	name   resolution // without digests
	last   resolution
	cached *unpackedImage // the image of last, held for the container; nil if it is gone
}

// toleratesOutage reports whether the cached image will do while no registry supplies one.
func (r *request) toleratesOutage() bool { return r.cached != nil && r.policy != offer.PullAlways }

// get applies the pull policy.
func (s *imageStore) get(ctx context.Context, container string, image offer.Image) (*unpackedImage, error) {
	ref, err := parse(s.cfg, image.Reference)
	if err != nil {
		return nil, err
	}
	r := &request{container: container, text: image.Reference, ref: ref, policy: cmp.Or(image.Pull, s.cfg.Pull)}
	if s.consultCache(ctx, r) {
		return r.cached, nil
	}
	if r.policy == offer.PullNever {
		return nil, offer.Refuse(offer.ReasonForbidden, fmt.Sprintf("image %.200s: is not on this slave, and the pull policy is never", image.Reference))
	}
	var u *unpackedImage
	for u == nil {
		digest, err := s.lookups.do(ctx, lookupKey{ref.canonical(), r.policy}, func() (_ string, err error) {
			if u, err = s.lookUp(ctx, r); err != nil {
				return "", err
			}
			return u.Digest, nil
		})
		if err != nil {
			_ = s.Release(container)
			_ = s.Collect() // the failed pull may have filled the store
			return nil, err
		}
		if u == nil { // another launch looked it up, and it may have been evicted since
			u, _ = s.known(container, digest)
		}
	}
	return u, nil
}

// consultCache fills in what the store has for a request, and reports whether that needs no lookup.
func (s *imageStore) consultCache(ctx context.Context, r *request) bool {
	var source string // empty leaves a directory that does not answer to the puller, which can be killed
	if ref := r.ref; ref.folder != "" {
		source, _ = shareddir.Do(ctx, ref.folder, func(context.Context) (string, error) { return ref.fingerprint(), nil })
	}

	r.name = resolution{Reference: r.ref.canonical() + " " + s.cfg.platform(), Source: source, Revision: readerRevision}
	r.last = resolution{}
	if s.read(s.resolutionPath(r.name.Reference), &r.last) != nil && r.ref.pinned() {
		r.last.Digest = r.ref.tag
	}
	r.cached, _ = s.known(r.container, r.last.Digest) // an image that is gone is pulled again
	if !r.toleratesOutage() {
		return false
	}
	sameFile := r.name.Source != "" && r.name.Source == r.last.Source && r.last.Revision == readerRevision
	return r.policy != offer.PullDefault || r.ref.pinned() || sameFile
}

// lookUp asks an image's mirrors and its registry in turn. Only the registry's refusal is final.
func (s *imageStore) lookUp(ctx context.Context, r *request) (*unpackedImage, error) {
	if s.consultCache(ctx, r) { // the previous lookup has pulled it
		return r.cached, nil
	}
	var mirrorErrors strings.Builder
	for _, source := range s.cfg.sources(r.ref) {
		host := source.registry.Host
		if r.toleratesOutage() && s.isDown(host) {
			continue
		}
		began := time.Now()
		u, err := s.pullFrom(ctx, r, source)
		if err == nil || ctx.Err() != nil {
			return u, err
		}
		tolerated := r.toleratesOutage() && errors.As(err, new(unavailableError))
		if tolerated {
			s.markDown(host, time.Since(began))
		}
		switch {
		case source != r.ref:
			s.log.Warn("failed to pull from a mirror; trying the next source", "image", r.text, "mirror", host, "err", err)
			fmt.Fprintf(&mirrorErrors, "; mirror %s: %v", host, err)
		case tolerated:
			s.log.Warn("the registry is unavailable; using the cached image", "image", r.text, "digest", r.cached.Digest, "err", err)
		case r.toleratesOutage() && errors.As(err, new(deletedTagError)):
			s.log.Warn("the registry no longer has the tag; using the cached image", "image", r.text, "digest", r.cached.Digest)
		default:
			return nil, fmt.Errorf("%w%s", err, &mirrorErrors)
		}
	}
	return s.known(r.container, r.cached.Digest)
}

// pullFrom gets the image from one source, and records what its reference stands for.
func (s *imageStore) pullFrom(ctx context.Context, r *request, source *reference) (*unpackedImage, error) {
	j := job{Reference: r.text}
	var lookupTimeout time.Duration
	if source != r.ref {
		j.Reference = source.name
		j.Origin = source.origin
		lookupTimeout = mirrorTimeouts * s.cfg.LookupTimeout
	}
	if r.toleratesOutage() && source.folder == "" {
		lookupTimeout = s.cfg.LookupTimeout
	}
	j.HasFallback = lookupTimeout > 0
	if r.cached != nil {
		j.Cached = cmp.Or(r.last.Top, r.last.Digest)
		if r.last.Revision != readerRevision {
			j.Cached = outdated
		}
	}
	u, top, err := s.pull(ctx, r.container, source, j, lookupTimeout)
	if errors.Is(err, errUnchanged) && r.cached != nil {
		return s.known(r.container, r.cached.Digest)
	}
	if err != nil {
		return nil, err
	}
	name := r.name
	name.Digest, name.Top = u.Digest, top
	if name != r.last {
		err = s.write(s.resolutionPath(name.Reference), name)
	}
	return u, err
}

// markDown makes cached images skip a registry for three times as long as the failed lookup took, so
// that a registry that hangs delays few launches.
func (s *imageStore) markDown(host string, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down[host] = time.Now().Add(3 * took)
}

func (s *imageStore) isDown(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.down[host])
}

func (s *imageStore) resolutionPath(reference string) string {
	return s.path("names", nameOf(reference)+".json")
}

// forgetNames removes the resolutions whose image is gone. The lock is held.
func (s *imageStore) forgetNames() {
	entries, _ := os.ReadDir(s.path("names"))
	for _, e := range entries {
		var r resolution
		_ = s.read(s.path("names", e.Name()), &r)
		if _, err := os.Stat(s.path("images", strings.TrimPrefix(r.Digest, "sha256:")+".json")); errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(s.path("names", e.Name()))
		}
	}
}

// timestampGranularity is how long a file may go on changing without a new modification time.
const timestampGranularity = 2 * time.Second

// fingerprint returns a value that changes whenever a local image does, or "" if there is none. It
// saves starting a puller, and parses nothing of the image.
func (r *reference) fingerprint() string {
	file := *r
	if !r.archive {
		file.path += "/" + indexFile
	}
	f, err := file.open()
	if err != nil {
		return ""
	}
	defer f.Close()
	if !r.archive { // the index names everything else by digest
		h := sha256.New()
		if n, err := io.Copy(h, io.LimitReader(f, maxDocument)); err != nil || n == maxDocument {
			return ""
		}
		return sum(h)
	}
	st, err := f.Stat()
	if err != nil {
		return ""
	}
	inode, ok := osfile.InodeOf(st)
	if !ok || time.Since(changeTime(st)) < timestampGranularity {
		return ""
	}
	return fmt.Sprint(inode.Number, st.Size(), changeTime(st).UnixNano())
}
