package image

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
)

// A layout is a folder in OCI layout. Links in it lead nowhere else.
type layout struct {
	root *os.Root
	tag  string
}

func (l *layout) top(context.Context) (descriptor, []byte, error) {
	var all index
	if err := readDocument(l.root, indexFile, &all); err != nil {
		return descriptor{}, nil, err
	}
	entries := l.selected(all.Manifests)
	switch len(entries) {
	case 0:
		var names []string
		for _, m := range all.Manifests {
			names = append(names, m.Annotations[nameOfTag])
		}
		return descriptor{}, nil, noSuchTag(l.tag, names)
	case 1:
		b, err := document(context.Background(), l, entries[0])
		return entries[0], b, err
	}
	b, err := json.Marshal(index{Manifests: entries}) // so that the platform decides
	return descriptor{MediaType: indexType, Digest: digestOf(b)}, b, err
}

// selected returns the entries of the first image that has the layout's tag. An image may have one
// for each platform.
func (l *layout) selected(all []descriptor) []descriptor {
	for _, m := range all {
		if l.tag == m.Digest {
			return []descriptor{m}
		}
		name, tag := m.Annotations[nameOfTag], cmp.Or(l.tag, "latest")
		hasTag := name == tag || l.tag != "" && strings.HasSuffix(name, ":"+tag)
		if hasTag || l.tag == "" && name == "" {
			return slices.DeleteFunc(slices.Clone(all), func(other descriptor) bool { return !sameName(m, other) })
		}
	}
	if l.tag == "" && isOneImage(all) {
		return all
	}
	return nil
}

func sameName(a, b descriptor) bool {
	return a.Annotations[nameOfTag] == b.Annotations[nameOfTag] && a.Annotations[nameOfImage] == b.Annotations[nameOfImage]
}

// isOneImage reports whether the entries differ in their platform, and not in their name.
func isOneImage(entries []descriptor) bool {
	seen := map[platform]bool{}
	for _, m := range entries {
		if m.Platform == nil {
			return len(entries) == 1
		}
		isAttestation := m.Platform.OS == "unknown"
		if !sameName(m, entries[0]) || seen[*m.Platform] && !isAttestation {
			return false
		}
		seen[*m.Platform] = true
	}
	return true
}

// noSuchTag lists the first names of the images that a layout or an archive has. Those of images
// without a name are empty.
func noSuchTag(tag string, names []string) error {
	const maxListed = 10
	var listed []string
	for _, name := range names[:min(len(names), maxListed)] {
		listed = append(listed, fmt.Sprintf("%.100s", cmp.Or(name, "one without a tag")))
	}
	if len(names) > maxListed {
		listed = append(listed, "...")
	}

	there := cmp.Or(strings.Join(listed, ", "), "none")
	if tag == "" && len(names) > 1 {
		if shared := sharedTag(names); shared != "" {
			return fmt.Errorf("has several images of tag %.60q, which selects only the first; "+
				"give each its own tag or archive, and add :TAG to the reference (there: %s)", shared, there)
		}
		return fmt.Errorf("has several images; add :TAG to the reference, without the image's name (there: %s)", there)
	}
	return fmt.Errorf("has no image of tag %.60q (there: %s)", tag, there)
}

// sharedTag returns a tag that two of the names have, or "".
func sharedTag(names []string) string {
	seen := map[string]bool{}
	for _, name := range names {
		tag := name[strings.LastIndexByte(name, ':')+1:]
		if tag != "" && seen[tag] {
			return tag
		}
		seen[tag] = true
	}
	return ""
}

func (l *layout) open(_ context.Context, d descriptor) (io.ReadCloser, error) {
	hex, err := hexOf(d.Digest)
	if err != nil {
		return nil, err
	}
	return openFile(l.root, path.Join("blobs", "sha256", hex))
}

// openFile opens a regular file, and nothing that would never open.
func openFile(root *os.Root, name string) (*os.File, error) {
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		return nil, errors.Join(fmt.Errorf("%.100s: is not a file", name), f.Close())
	}
	return f, nil
}

func readDocument(root *os.Root, name string, into any) error {
	f, err := openFile(root, name)
	if err != nil {
		return err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxDocument+1))
	if err == nil && len(b) > maxDocument {
		err = fmt.Errorf("has more than %d bytes, the most that is allowed", maxDocument)
	}
	if err == nil {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// planFolder finds out what the image in a folder is made of: in OCI layout, or what `docker save` wrote before it wrote that.
func (c StoreConfig) planFolder(ctx context.Context, root *os.Root, tag string) (*plan, error) {
	if _, err := root.Lstat(layoutFile); err == nil {
		return c.plan(ctx, &layout{root, tag})
	}
	var saved []struct {
		Config   string
		RepoTags []string
		Layers   []string
	}
	err := readDocument(root, "manifest.json", &saved)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("holds no image (allowed: an OCI layout, or what docker save writes)")
	}
	if err != nil {
		return nil, err
	}
	var names []string
	for _, s := range saved {
		found := tag == "" && len(saved) == 1 || slices.ContainsFunc(s.RepoTags, func(t string) bool { return t == tag || strings.HasSuffix(t, ":"+tag) })
		if !found {
			names = append(names, s.RepoTags...)
			if len(s.RepoTags) == 0 {
				names = append(names, "")
			}
			continue
		}
		if len(s.Layers) > c.MaxLayers {
			return nil, fmt.Errorf("%d layers (allowed: at most %d)", len(s.Layers), c.MaxLayers)
		}
		var raw json.RawMessage
		if err := readDocument(root, s.Config, &raw); err != nil {
			return nil, err
		}
		p := &plan{digest: digestOf(raw)} // there is no manifest that could have one
		for _, name := range s.Layers {
			p.layers = append(p.layers, layer{size: -1, open: func(context.Context) (io.ReadCloser, error) { return openFile(root, name) }})
		}
		return p, p.configure(raw)
	}
	return nil, noSuchTag(tag, names)
}
