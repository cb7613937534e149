package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/meros-project/meros/internal/base/dirtree"
	"github.com/meros-project/meros/isolation"
)

// What is in the folder of a container.
const (
	rootName  = "root"  // its root folder: the mount, or the copy
	upperName = "upper" // what overlayfs keeps of what was written
	workName  = "work"  // of overlayfs
	copyName  = "copy"  // a file that says how large the copy was; with overlayfs there is none
)

func rootOf(dir string) string { return filepath.Join(dir, rootName) }

// rootless reports whether the slave can neither mount nor give files to other users.
func rootless() bool { return os.Geteuid() != 0 }

// makeOverlay creates the directories that overlayfs needs besides the layers.
func makeOverlay(layers []string, dir string) (*isolation.Overlay, error) {
	o := &isolation.Overlay{Layers: layers, Upper: filepath.Join(dir, upperName), Work: filepath.Join(dir, workName)}
	err := errors.Join(makeOpen(o.Upper), os.Mkdir(o.Work, 0o700))
	if err == nil && len(layers) == 0 { // overlayfs wants one
		o.Layers = []string{filepath.Join(dir, "empty")}
		err = makeOpen(o.Layers[0])
	}
	return o, err
}

// mountPointsName is a layer in the store with the directories that every container mounts something
// on. It lies below the image's layers, and saves making and removing them for each container.
const mountPointsName = "mountpoints"

// maxOverlayLayers is the kernel's limit.
const maxOverlayLayers = 500

func makeMountPoints(layer string) error {
	for _, point := range []string{"/dev", "/proc", "/sys", isolation.SandboxPath} {
		if err := os.MkdirAll(layer+point, 0o755); err != nil {
			return err
		}
		for dir := layer + point; dir != layer; dir = filepath.Dir(dir) {
			if err := os.Chmod(dir, 0o755); err != nil { // whatever the umask
				return err
			}
		}
	}
	return nil
}

// stageUserLists copies an image's /etc/passwd and /etc/group into root, where its users are looked up
// before the container mounts the overlay on top.
func stageUserLists(layers []string, root string) error {
	if err := os.Mkdir(filepath.Join(root, "etc"), 0o755); err != nil {
		return err
	}
	for _, name := range []string{"/etc/passwd", "/etc/group"} {
		for _, layer := range slices.Backward(layers) {
			content, err := readInLayer(layer, name)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err := os.WriteFile(filepath.Join(root, name), content, 0o644); err != nil { // empty for a whiteout
				return err
			}
			break
		}
	}
	return nil
}

func readInLayer(layer, name string) ([]byte, error) {
	dir, err := os.Open(layer)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	f, err := openIn(dir, name, readOnly)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxList))
}

// provision makes a root folder from an image, with its owners mapped by ids unless that is nil.
// After an error the caller removes what is there.
func (i *Isolator) provision(ctx context.Context, u *unpackedImage, dir string, ids *isolation.IDMap, plan *isolation.Plan) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	root := rootOf(dir)
	if err := makeOpen(root); err != nil {
		return err
	}
	if !i.cfg.Copy && i.copy == "" && u.Overlay {
		if rootless() {
			overlay, err := makeOverlay(u.Layers, dir)
			if err != nil {
				return err
			}
			plan.Namespaces.Overlay = overlay
			return stageUserLists(u.Layers, root)
		}
		layers := u.Layers
		if plan.Namespaces != nil && len(layers) < maxOverlayLayers {
			layers = append([]string{i.store.path(mountPointsName)}, layers...)
		}
		mounted, err := i.mountOverlay(layers, dir, ids)
		if err != nil {
			return err
		}
		if mounted {
			return u.restoreInherited(root, ids)
		}
	}
	if err := flatten(ctx, u, root, ids); err != nil {
		return err
	}
	// As with overlayfs, whatever the image says: a root folder that is closed to its user is of use to nobody.
	uid, gid := hostOwner(ids, 0, 0)
	if err := errors.Join(os.Chmod(root, 0o755), os.Lchown(root, uid, gid)); err != nil {
		return err
	}
	size, err := blocksOf(ctx, root)
	if err != nil {
		return err
	}
	b, err := json.Marshal(size)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, copyName), b, 0o600)
}

// mountOverlay mounts the layers, unless ids is set and overlayfs cannot map them.
func (i *Isolator) mountOverlay(layers []string, dir string, ids *isolation.IDMap) (mounted bool, err error) {
	if ids == nil {
		return true, mountLayers(layers, dir, i.cfg.Store.Setuid)
	}
	m := i.mappingOf(*ids)
	if m == nil {
		return false, nil
	}
	return true, m.mount(i.cfg.Store.Dir, layers, dir, i.cfg.Store.Setuid)
}

// makeOpen makes a folder that others can look into, whatever the slave's mask is.
func makeOpen(dir string) error { return errors.Join(os.Mkdir(dir, 0o700), os.Chmod(dir, 0o755)) }

// blocksOf is how much of the disk the files and folders below dir take, in bytes.
func blocksOf(ctx context.Context, dir string) (n uint64, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil {
			err = ctx.Err()
		}
		if err != nil || path == dir {
			return err
		}
		st, err := e.Info()
		if err == nil {
			n += blocks(st)
		}
		return err
	})
	return n, err
}

// written is where a container's own files are.
func written(dir string) (string, uint64) {
	upper := filepath.Join(dir, upperName)
	if _, err := os.Lstat(upper); err == nil {
		return upper, 0
	}
	var size uint64
	b, err := os.ReadFile(filepath.Join(dir, copyName))
	if err != nil || json.Unmarshal(b, &size) != nil {
		return "", 0
	}
	return rootOf(dir), size
}

// removeRoot removes everything that was made for a container, also half of it and nothing. What is mounted there is not entered.
func removeRoot(dir string) error {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := unmountBelow(dir); err != nil {
		return err
	}
	err := dirtree.Empty(context.Background(), dir) // a container may have nested folders as deep as it liked
	if err == nil {
		err = os.Remove(dir)
	}
	if err != nil {
		return fmt.Errorf("remove a root file system: %w", err)
	}
	return nil
}
