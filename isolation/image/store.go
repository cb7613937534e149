package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/base/procfs"
	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/internal/storage/unpack"
	"github.com/meros-project/meros/offer"
)

// An imageStore holds unpacked images. Its methods are safe for concurrent use. One process uses a folder at a time.
type imageStore struct {
	cfg StoreConfig
	log *slog.Logger

	// A repeat keeps only whole layers, so the default time limit grows with each timeout of a reference.
	extendsTimeout bool
	timeouts       streak.Set

	lookups sharedLookups
	// These bound the pullers of new and of cached images; nil means no bound. They are separate so
	// that large downloads do not delay the launches of cached images.
	pullSlots, lookupSlots chan struct{}

	mu     sync.Mutex
	layers map[string]*work     // that are being unpacked, by hex
	busy   map[string]int       // layers, by hex, and images, by digest, that a Get is about to use
	down   map[string]time.Time // until when cached images skip a registry, by host
}

// A work is a layer on its way, for all who wait for it.
type work struct {
	done chan struct{}
	err  error
}

// openStore returns a store on a folder, which is made when it is missing, without what an earlier process has left half done.
func openStore(cfg StoreConfig) (*imageStore, error) {
	cfg = plain.Clone(cfg)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &imageStore{cfg: cfg, layers: map[string]*work{}, busy: map[string]int{},
		down: map[string]time.Time{}, log: slog.New(slog.DiscardHandler), extendsTimeout: cfg.Timeout == 0}
	if err := removeTree(s.path("tmp")); err != nil {
		return nil, fmt.Errorf("image: %w", err)
	}
	for _, dir := range []string{"layers", "images", "names", "refs", "tmp"} {
		if err := os.MkdirAll(s.path(dir), 0o700); err != nil {
			return nil, fmt.Errorf("image: %w", err)
		}
	}
	_, disk := procfs.Machine(cfg.Dir)
	s.cfg = cfg.withDefaults(int64(disk))
	return s, nil
}

func (s *imageStore) path(parts ...string) string {
	return filepath.Join(append([]string{s.cfg.Dir}, parts...)...)
}

// removeTree is os.RemoveAll, also of folders that their owner may not enter.
func removeTree(path string) error {
	if err := os.RemoveAll(path); err == nil {
		return nil
	}
	_ = filepath.WalkDir(path, func(p string, e fs.DirEntry, _ error) error {
		if e != nil && e.IsDir() {
			_ = os.Chmod(p, 0o700)
		}
		return nil
	})
	return os.RemoveAll(path)
}

// A stored image is what images/HEX.json holds.
type stored struct {
	Digest string
	Layers []string // diff ids, the lowest first
	Config runSettings
}

// A use is what refs/HEX.json holds.
type use struct {
	Container string
	Digest    string
	Layers    []string // diff ids; they stay though what is known of the image gets lost
}

// GetImage pulls an image as its policy says, and keeps it in the store for a container until
// Release. It may take as long as a download; ctx ends it.
func (s *imageStore) GetImage(ctx context.Context, container string, image offer.Image) (*unpackedImage, error) {
	u, err := s.get(ctx, container, image)
	if err != nil {
		return nil, fmt.Errorf("image %.200s: %w", image.Reference, err)
	}
	return u, nil
}

// pull has a puller resolve a reference and unpack the missing layers. lookupTimeout bounds the first
// step, unless it is zero. top is as in resolution.
func (s *imageStore) pull(ctx context.Context, container string, ref *reference, j job, lookupTimeout time.Duration) (_ *unpackedImage, top string, err error) {
	slots := s.pullSlots
	if j.Cached != "" {
		slots = s.lookupSlots
	}
	if slots != nil {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return nil, "", ctx.Err()
		}
	}
	timeout := s.cfg.Timeout * time.Duration(s.timeouts.Factor(j.Reference))
	limit := fmt.Errorf("the pull timed out after %v (see the slave's --image-pull-timeout)", timeout)
	ctx, stop := context.WithTimeoutCause(ctx, timeout, limit)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if s.extendsTimeout && (err == nil || err == limit) {
			s.timeouts.Record(j.Reference, err)
		}
	}()
	lookup := time.AfterFunc(lookupTimeout, func() {
		if lookupTimeout > 0 {
			cancel(unavailableError{fmt.Errorf("the registry did not answer in %v", lookupTimeout)})
		}
	})
	defer lookup.Stop()
	j.Config, err = s.cfg.forPuller(ctx, ref)
	if err != nil {
		return nil, "", unavailableError{err}
	}
	j.Dir, err = os.MkdirTemp(s.path("tmp"), "pull")
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = removeTree(j.Dir) }()
	p, err := j.start(ctx)
	if err != nil {
		return nil, "", err
	}
	defer p.close()
	img, top, err := p.image()
	if err != nil {
		return nil, "", err
	}
	lookup.Stop()
	defer s.keep(img)()
	_ = s.Release(container) // the tag's previous image may have to make room
	if err := s.bring(ctx, p, img); err != nil {
		return nil, "", err
	}
	hex, err := hexOf(img.Digest)
	if err != nil {
		return nil, "", err
	}
	if err := s.write(s.path("images", hex+".json"), img); err != nil {
		return nil, "", err
	}
	u, err := s.known(container, img.Digest)
	return u, top, err
}

// keep makes Collect spare an image and its layers until the func that it returns is called.
func (s *imageStore) keep(img *stored) (unkeep func()) {
	add := func(n int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		names := []string{img.Digest}
		for _, id := range img.Layers {
			names = append(names, id[len("sha256:"):])
		}
		for _, name := range names {
			if s.busy[name] += n; s.busy[name] == 0 {
				delete(s.busy, name)
			}
		}
	}
	add(1)
	return func() { add(-1) }
}

// bring unpacks the layers that are not there yet, one after the other.
func (s *imageStore) bring(ctx context.Context, p *puller, img *stored) error {
	left, entries := s.cfg.MaxImage, 0
	for i, id := range img.Layers {
		if err := s.layer(ctx, p, i, id, min(left, s.cfg.MaxBytes)); err != nil {
			return fmt.Errorf("layer %d of %d: %w", i+1, len(img.Layers), err)
		}
		var info layerInfo
		if err := s.read(s.path("layers", id[len("sha256:"):], "layer.json"), &info); err != nil {
			return err
		}
		if left -= info.Bytes; left < 0 {
			return fmt.Errorf("its layers have %w"+sizeAdvice, unpack.TooLargeError(s.cfg.MaxImage))
		}
		if entries += info.Entries; entries > s.cfg.MaxEntries {
			return fmt.Errorf("its layers have more than %d entries, the most that is allowed", s.cfg.MaxEntries)
		}
		if err := s.room(); err != nil {
			return err
		}
	}
	return nil
}

// layer unpacks one, or waits for who does.
func (s *imageStore) layer(ctx context.Context, p *puller, n int, diffID string, most int64) error {
	hex := diffID[len("sha256:"):]
	for {
		s.mu.Lock()
		w := s.layers[hex]
		mine := w == nil
		if mine {
			if _, err := os.Stat(s.path("layers", hex, "layer.json")); err == nil {
				s.mu.Unlock()
				return nil
			}
			w = &work{done: make(chan struct{})}
			s.layers[hex] = w
		}
		s.mu.Unlock()
		if mine {
			w.err = s.unpack(p, n, diffID, most)
			s.mu.Lock()
			delete(s.layers, hex)
			s.mu.Unlock()
			close(w.done)
			return w.err
		}
		select {
		case <-w.done:
			if w.err == nil {
				return nil
			} // the other's kill, or bad luck, is not this one's: try again
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// known returns an image that is complete, and notes that a container uses it.
func (s *imageStore) known(container, digest string) (*unpackedImage, error) {
	hex, err := hexOf(digest)
	if err != nil {
		return nil, err
	}
	var img stored
	if err := s.read(s.path("images", hex+".json"), &img); err != nil {
		return nil, err
	}
	for _, id := range img.Layers {
		if _, err := hexOf(id); err != nil {
			return nil, err
		}
	}
	defer s.keep(&img)() // instead of the lock, so that launches do not wait for each other's I/O
	u := &unpackedImage{Digest: digest, Config: img.Config, Overlay: true}
	var infos []layerInfo
	for _, id := range img.Layers {
		lhex := id[len("sha256:"):]
		var info layerInfo
		if err := s.read(s.path("layers", lhex, "layer.json"), &info); err != nil {
			return nil, err
		}
		if slices.Contains(info.Opaque, ".") { // overlayfs ignores the mark on a layer's top
			u.Layers, infos = nil, nil
		}
		u.Overlay = u.Overlay && info.Overlay
		u.Layers = append(u.Layers, s.path("layers", lhex, "fs"))
		infos = append(infos, info)
	}
	if u.inherited, err = inheritedAttributes(u.Layers, infos); err != nil {
		return nil, err
	}
	now := time.Now()
	_ = os.Chtimes(s.path("images", hex+".json"), now, now)                                        // the order in which images are thrown out
	if err := s.replace(s.ref(container), use{container, digest, img.Layers}, false); err != nil { // no container outlives a reboot
		return nil, err
	}
	return u, nil
}

// nameOf is what files and folders of a container are called.
func nameOf(container string) string {
	sum := sha256.Sum256([]byte(container))
	return hex.EncodeToString(sum[:16])
}

func (s *imageStore) ref(container string) string { return s.path("refs", nameOf(container)+".json") }

// Release says that a container does not use its image any more. One that is not known is no error.
func (s *imageStore) Release(container string) error {
	var u use
	if s.read(s.ref(container), &u) == nil {
		if hex, err := hexOf(u.Digest); err == nil {
			now := time.Now() // it was used until now
			_ = os.Chtimes(s.path("images", hex+".json"), now, now)
		}
	}
	if err := os.Remove(s.ref(container)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("image: %w", err)
	}
	return nil
}

// Recover keeps the images of these containers, and of no others.
func (s *imageStore) Recover(containers []string) error {
	keep := map[string]bool{}
	for _, c := range containers {
		keep[filepath.Base(s.ref(c))] = true
	}
	entries, err := os.ReadDir(s.path("refs"))
	if err != nil {
		return fmt.Errorf("image: %w", err)
	}
	for _, e := range entries {
		if !keep[e.Name()] {
			if err := os.Remove(s.path("refs", e.Name())); err != nil {
				return fmt.Errorf("image: %w", err)
			}
		}
	}
	_ = s.Collect() // what a look at it would show does not keep a slave from starting
	return nil
}

// read and write are for the store's own small files, which appear complete or not at all.
func (s *imageStore) read(path string, into any) error {
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", strings.TrimPrefix(path, s.cfg.Dir+"/"), err)
	}
	return nil
}

func (s *imageStore) write(path string, v any) error { return s.replace(path, v, true) }

func (s *imageStore) replace(path string, v any, durable bool) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	options := osfile.ReplaceOptions{Temp: filepath.Join(s.path("tmp"), "file"), Unique: true, Flush: osfile.FlushNothing}
	if durable {
		options.Flush = osfile.FlushContent
	}
	return osfile.Replace(path, options, osfile.Content(b))
}
