package image

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// variantLevel orders the variants of an architecture: a processor runs its own variant and all
// lower ones. An empty variant is the one that the architecture's name implies.
func variantLevel(architecture, variant string) (level int, ok bool) {
	if variant == "" {
		switch architecture {
		case "arm64":
			variant = "v8"
		case "arm":
			variant = "v7"
		default:
			variant = "v1"
		}
	}
	major, minor, _ := strings.Cut(strings.TrimPrefix(variant, "v"), ".")
	a, err1 := strconv.ParseUint(major, 10, 8)
	b, err2 := strconv.ParseUint(cmp.Or(minor, "0"), 10, 8)
	return int(a<<8 | b), err1 == nil && err2 == nil
}

func (c StoreConfig) platform() string { return path.Join("linux", c.Architecture, c.Variant) }

// rank orders the platforms that this machine runs. It is negative for all others.
func (c StoreConfig) rank(p platform) int {
	ours, _ := variantLevel(c.Architecture, c.Variant)
	level, ordered := variantLevel(p.Architecture, p.Variant)
	if !ordered { // such as power9: only if there is nothing else
		level = 0
	}
	if p.OS != "linux" || p.Architecture != c.Architecture || level > ours {
		return -1
	}
	return level
}

// maxUnlabelled bounds the entries without a platform whose documents choose reads.
const maxUnlabelled = 16

// choose picks from an index the image with the highest variant that this machine runs. Failing
// that, it picks the first entry without a platform that may run here.
func (c StoreConfig) choose(ctx context.Context, src source, b []byte) (descriptor, error) {
	var all index
	if err := json.Unmarshal(b, &all); err != nil {
		return descriptor{}, fmt.Errorf("index: %w", err)
	}
	if len(all.Manifests) == 1 && all.Manifests[0].Platform == nil {
		return all.Manifests[0], nil
	}

	best, bestRank := descriptor{}, -1
	var unlabelled []descriptor
	var have []string
	for _, m := range all.Manifests {
		p := m.Platform
		if p == nil {
			unlabelled = append(unlabelled, m)
			continue
		}
		if rank := c.rank(*p); rank > bestRank {
			best, bestRank = m, rank
		}
		if len(have) < 10 {
			have = append(have, strings.TrimSuffix(fmt.Sprintf("%.20s/%.20s/%.20s", p.OS, p.Architecture, p.Variant), "/"))
		}
	}
	if bestRank >= 0 {
		return best, nil
	}

	if m, found, err := c.chooseUnlabelled(ctx, src, unlabelled); found || err != nil {
		return m, err
	}
	if len(unlabelled) > 0 {
		have = append(have, fmt.Sprintf("%d without a platform", len(unlabelled)))
	}
	return descriptor{}, fmt.Errorf("has no image for %s (there: %s)", c.platform(), strings.Join(have, ", "))
}

// chooseUnlabelled picks the first image that may run here, or else the first nested index. An entry
// that cannot be read is an error only if no image fits.
func (c StoreConfig) chooseUnlabelled(ctx context.Context, src source, entries []descriptor) (d descriptor, found bool, err error) {
	for _, m := range entries[:min(len(entries), maxUnlabelled)] {
		fits, unread := c.mayRun(ctx, src, m)
		if fits {
			return m, true, nil
		}
		err = cmp.Or(err, unread)
	}

	nested := slices.IndexFunc(entries, descriptor.isIndex)
	if nested < 0 || err != nil {
		return descriptor{}, false, err
	}
	return entries[nested], true, nil
}

// mayRun reports whether an index's entry is an image whose configuration names this machine's
// platform or none. Signatures and other artifacts are no images.
func (c StoreConfig) mayRun(ctx context.Context, src source, d descriptor) (bool, error) {
	if !d.isManifest() {
		return false, nil
	}
	var m manifest
	if err := readJSON(ctx, src, d, &m); err != nil {
		return false, fmt.Errorf("manifest: %w", err)
	}
	if m.Config.MediaType != configType && m.Config.MediaType != dockerConfig {
		return false, nil
	}

	var p platform
	if err := readJSON(ctx, src, m.Config, &p); err != nil {
		return false, fmt.Errorf("configuration: %w", err)
	}
	p.OS = cmp.Or(p.OS, "linux")
	runsAnywhere := p.OS == "linux" && p.Architecture == ""
	return runsAnywhere || c.rank(p) >= 0, nil
}

func readJSON(ctx context.Context, src source, d descriptor, into any) error {
	b, err := document(ctx, src, d)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, into)
}
