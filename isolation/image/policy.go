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
	"github.com/meros-project/meros/offer"
)

// A resolution is the content of names/HEX.json: the image that a reference last stood for.
type resolution struct {
	Reference string
	Digest    string
	Source    string // the fingerprint of a local layout or archive; empty if there is none
}

// An unavailableError says that a registry gave no answer about an image, as opposed to a refusal.
type unavailableError struct{ error }

// get applies the pull policy.
func (s *Store) get(ctx context.Context, container string, image offer.Image) (*Unpacked, error) {
	ref, err := parse(s.cfg, image.Reference)
	if err != nil {
		return nil, err
	}
	policy := cmp.Or(image.Pull, s.cfg.Pull)
	name := resolution{Reference: ref.canonical() + " " + s.cfg.platform(), Source: ref.fingerprint()}
	var last resolution
	if s.read(s.resolutionPath(name.Reference), &last) != nil && ref.pinned() {
		last.Digest = ref.tag
	}
	var cached *Unpacked
	if last.Digest != "" && policy != offer.PullAlways {
		cached, _ = s.known(container, last.Digest) // an image that is gone is pulled again
	}
	switch {
	case cached == nil && policy == offer.PullNever:
		return nil, offer.Refuse(offer.ReasonForbidden, fmt.Sprintf("image %.200s: is not on this slave, and the pull policy is never", image.Reference))
	case cached == nil:
	case policy != offer.PullDefault, ref.pinned(), name.Source != "" && name.Source == last.Source, s.isDown(ref.registry.Host):
		return cached, nil
	}

	began := time.Now()
	u, err := s.pull(ctx, container, image.Reference, ref, cached != nil && ref.folder == "")
	if err == nil {
		if name.Digest = u.Digest; name != last {
			err = s.write(s.resolutionPath(name.Reference), name)
		}
	}
	switch {
	case err == nil:
		return u, nil
	case cached != nil && ctx.Err() == nil && errors.As(err, new(unavailableError)):
		s.markDown(ref.registry.Host, time.Since(began))
		s.log.Warn("the registry is unavailable; using the cached image", "image", image.Reference, "digest", cached.Digest, "err", err)
		return cached, nil
	}
	_ = s.Release(container)
	_ = s.Collect() // the failed pull may have filled the store
	return nil, err
}

// markDown makes cached images skip a registry for three times as long as the failed lookup took, so
// that a registry that hangs delays few launches.
func (s *Store) markDown(host string, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down[host] = time.Now().Add(3 * took)
}

func (s *Store) isDown(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.down[host])
}

func (s *Store) resolutionPath(reference string) string {
	return s.path("names", nameOf(reference)+".json")
}

// forgetNames removes the resolutions whose image is gone. The lock is held.
func (s *Store) forgetNames() {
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
	if r.folder == "" {
		return ""
	}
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
