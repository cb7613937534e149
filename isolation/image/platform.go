package image

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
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

// choose picks from an index the image with the highest variant that this machine runs.
func (c StoreConfig) choose(b []byte) (descriptor, error) {
	var all index
	if err := json.Unmarshal(b, &all); err != nil {
		return descriptor{}, fmt.Errorf("index: %w", err)
	}
	ours, _ := variantLevel(c.Architecture, c.Variant)
	best, bestLevel := descriptor{}, -1
	var have []string
	for _, m := range all.Manifests {
		p := m.Platform
		if p == nil {
			if len(all.Manifests) == 1 {
				return m, nil
			}
			continue
		}
		level, ordered := variantLevel(p.Architecture, p.Variant)
		if !ordered { // such as power9: only if there is nothing else
			level = 0
		}
		if p.OS == "linux" && p.Architecture == c.Architecture && level <= ours && level > bestLevel {
			best, bestLevel = m, level
		}
		if len(have) < 10 {
			have = append(have, strings.TrimSuffix(fmt.Sprintf("%.20s/%.20s/%.20s", p.OS, p.Architecture, p.Variant), "/"))
		}
	}
	if bestLevel < 0 {
		return descriptor{}, fmt.Errorf("has no image for %s (there: %s)", c.platform(), strings.Join(have, ", "))
	}
	return best, nil
}
