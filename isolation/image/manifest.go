package image

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// maxDocument bounds manifests, indexes and configurations, in bytes.
const maxDocument = 4 << 20

// maxSettings bounds what a configuration says about what is run, in bytes.
const maxSettings = 256 << 10

const sizeAdvice = "; see the slave's --image-disk and --image-max-size"

// A source is where an image comes from.
type source interface {
	// top is the manifest or index that was asked for.
	top(ctx context.Context) (descriptor, []byte, error)
	// open opens what a descriptor names; who reads it checks it.
	open(ctx context.Context, d descriptor) (io.ReadCloser, error)
}

// A layer is one of an image, before it is unpacked.
type layer struct {
	fromMirror bool
	diffID     string // of its tar archive
	packed     string // digest of what is transferred; empty if that is the archive itself, or nothing vouches for it
	size       int64  // of what is transferred; below zero if it is not known
	open       func(ctx context.Context) (io.ReadCloser, error)
}

// A plan is an image before its layers are unpacked.
type plan struct {
	top    string // the digest of what the reference names, which may be an index
	digest string
	config runSettings
	layers []layer
}

func digestOf(b []byte) string {
	sum := sha256.Sum256(b)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// document reads a small blob and checks it.
func document(ctx context.Context, src source, d descriptor) ([]byte, error) {
	if _, err := hexOf(d.Digest); err != nil {
		return nil, err
	}
	if d.Size < 0 || d.Size > maxDocument {
		return nil, fmt.Errorf("%s has %d bytes (allowed: at most %d)", d.Digest, d.Size, maxDocument)
	}
	r, err := src.open(ctx, d)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, d.Size+1))
	if err != nil {
		return nil, err
	}
	if digestOf(b) != d.Digest {
		return nil, fmt.Errorf("the content received for %s does not match that digest", d.Digest)
	}
	return b, nil
}

// declaredType returns the media type that a manifest or index gives itself, if any.
func declaredType(b []byte) string {
	var own struct {
		MediaType string `json:"mediaType"`
	}
	_ = json.Unmarshal(b, &own) // the caller refuses a document of unknown type
	return own.MediaType
}

// plan finds out what an image is made of.
func (c StoreConfig) plan(ctx context.Context, src source) (*plan, error) {
	d, b, err := src.top(ctx)
	if err != nil {
		return nil, err
	}
	top := d.Digest
	if !d.isIndex() && !d.isManifest() { // as from a static file server, which says application/json
		d.MediaType = cmp.Or(declaredType(b), d.MediaType)
	}

	for range 4 { // an index may hold an index
		if !d.isIndex() {
			break
		}
		if d, err = c.choose(ctx, src, b); err != nil {
			return nil, err
		}
		if b, err = document(ctx, src, d); err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
	}
	if !d.isManifest() {
		return nil, fmt.Errorf("its manifest is of type %.80q (allowed: those of OCI and of Docker's second version)", d.MediaType)
	}
	var m manifest
	if err := json.Unmarshal(b, &m); err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	if len(m.Layers) > c.MaxLayers {
		return nil, fmt.Errorf("%d layers (allowed: at most %d)", len(m.Layers), c.MaxLayers)
	}
	raw, err := document(ctx, src, m.Config)
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	p := &plan{top: top, digest: d.Digest}
	total := int64(0)
	for _, l := range m.Layers {
		if _, err := hexOf(l.Digest); err != nil {
			return nil, fmt.Errorf("layer: %w", err)
		}
		switch {
		case strings.Contains(l.MediaType, "foreign") || strings.Contains(l.MediaType, "nondistributable"):
			return nil, errors.New("it has foreign layers, which are not supported")
		case l.Size < 0 || l.Size > c.MaxImage-total:
			return nil, fmt.Errorf("its layers have more than %d bytes, the most that is allowed"+sizeAdvice, c.MaxImage)
		}
		total += l.Size
		p.layers = append(p.layers, layer{packed: l.Digest, size: l.Size, open: func(ctx context.Context) (io.ReadCloser, error) { return src.open(ctx, l) }})
	}
	return p, p.configure(raw)
}

// configure takes over what the image's configuration says.
func (p *plan) configure(raw []byte) error {
	var img configuration
	if err := json.Unmarshal(raw, &img); err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	if len(img.RootFS.DiffIDs) != len(p.layers) {
		return fmt.Errorf("%d layers, but the configuration names %d", len(p.layers), len(img.RootFS.DiffIDs))
	}
	if img.OS != "" && img.OS != "linux" {
		return fmt.Errorf("is for %.20s (allowed: linux)", img.OS)
	}
	for i, id := range img.RootFS.DiffIDs {
		if _, err := hexOf(id); err != nil {
			return fmt.Errorf("configuration: %w", err)
		}
		p.layers[i].diffID = id
	}
	c := img.Config
	if c.WorkingDir != "" && !strings.HasPrefix(c.WorkingDir, "/") {
		return fmt.Errorf("configuration: working directory %.80q (allowed: an absolute path)", c.WorkingDir)
	}
	p.config = c
	total := 0
	for _, s := range slices.Concat([]string{c.WorkingDir, c.User, c.StopSignal}, c.Entrypoint, c.Cmd, c.Env, slices.Collect(maps.Keys(c.Volumes))) {
		if total += len(s) + 1; total > maxSettings {
			return fmt.Errorf("configuration: more than %d bytes of arguments and environment, the most that is allowed", maxSettings)
		}
		if strings.IndexByte(s, 0) >= 0 {
			return errors.New("configuration: a zero byte in a string")
		}
	}
	return nil
}
