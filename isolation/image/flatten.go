package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meros-project/meros/internal/base/execfile"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/isolation"
)

// overflowID is the user and group that Linux shows for an ID that is not mapped.
const overflowID = 65534

// hostOwner returns the host's IDs for the owner of an image's file. ids is the user namespace, or nil.
func hostOwner(ids *isolation.IDMap, uid, gid int) (int, int) {
	if ids == nil {
		return uid, gid
	}
	hostUID, ok := ids.HostUID(uid)
	if !ok {
		hostUID, _ = ids.HostUID(overflowID)
	}
	hostGID, ok := ids.HostGID(gid)
	if !ok {
		hostGID, _ = ids.HostGID(overflowID)
	}
	return hostUID, hostGID
}

// flatten writes an image's layers, merged, into the empty directory dir, for hosts without
// overlayfs. It follows no link on either side. After an error the caller empties dir.
func flatten(ctx context.Context, u *unpackedImage, dir string, ids *isolation.IDMap) error {
	to, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("image: flatten: %w", err)
	}
	defer to.Close()
	f := &flattener{ctx: ctx, to: to, ids: ids}
	for _, layer := range u.Layers {
		if err := f.layer(layer); err != nil {
			return fmt.Errorf("image: flatten %s: %w", filepath.Base(filepath.Dir(layer)), err)
		}
	}
	if err := f.modes(); err != nil {
		return err
	}
	return u.restoreInherited(dir, ids)
}

type flattener struct {
	ctx  context.Context
	from *os.Root
	to   *os.Root
	ids  *isolation.IDMap
	seen map[[2]uint64]string   // where a file with more names than one was written, by device and inode
	dirs map[string]fs.FileInfo // what folders look like in the highest layer that has them
}

func (f *flattener) layer(dir string) (err error) {
	var info layerInfo
	b, err := os.ReadFile(filepath.Join(filepath.Dir(dir), "layer.json"))
	if err == nil {
		err = json.Unmarshal(b, &info)
	}
	if err != nil {
		return err
	}
	if f.from, err = os.OpenRoot(dir); err != nil {
		return err
	}
	defer f.from.Close()
	f.seen = map[[2]uint64]string{}
	if f.dirs == nil {
		f.dirs = map[string]fs.FileInfo{}
	}
	err = fs.WalkDir(f.from.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if f.ctx.Err() != nil {
			return f.ctx.Err()
		}
		return f.entry(name, e, slices.Contains(info.Opaque, name))
	})
	if err != nil {
		return err
	}
	for _, name := range info.Removed { // what is above is a folder by now, and no link
		if err := f.to.RemoveAll(name); err != nil {
			return err
		}
	}
	return nil
}

func (f *flattener) entry(name string, e fs.DirEntry, opaque bool) error {
	st, err := e.Info()
	if err != nil {
		return err
	}
	if e.IsDir() {
		return f.folder(name, st, opaque)
	}
	if st.Mode()&fs.ModeDevice != 0 {
		return nil // a whiteout
	}
	if err := f.to.RemoveAll(name); err != nil {
		return err
	}
	switch {
	case st.Mode()&fs.ModeSymlink != 0:
		target, err := f.from.Readlink(name)
		if err == nil {
			err = f.to.Symlink(target, name)
		}
		return errors.Join(err, f.own(name, st))
	case !st.Mode().IsRegular():
		return nil
	}
	if inode, _ := osfile.InodeOf(st); inode.Links > 1 {
		key := [2]uint64{inode.Device, inode.Number}
		if first, ok := f.seen[key]; ok {
			return f.to.Link(first, name)
		}
		f.seen[key] = name
	}
	return f.copy(name, st)
}

func (f *flattener) folder(name string, st fs.FileInfo, opaque bool) error {
	f.dirs[name] = st
	now, err := f.to.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case now.IsDir() && !opaque, name == ".": // only the lowest layer has an opaque top
		return nil
	default:
		if err := f.to.RemoveAll(name); err != nil {
			return err
		}
	}
	return f.to.Mkdir(name, 0o700)
}

func (f *flattener) copy(name string, st fs.FileInfo) error {
	in, err := f.from.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK|noFollow, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	// A task may make any file executable.
	err = execfile.Create(f.ctx, f.to, name, in, func(out *os.File) error {
		if err := f.own(name, st); err != nil {
			return err
		}
		return out.Chmod(st.Mode() & (fs.ModePerm | fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky))
	})
	if err != nil {
		return err
	}
	return f.to.Chtimes(name, st.ModTime(), st.ModTime())
}

func (f *flattener) own(name string, st fs.FileInfo) error {
	inode, ok := osfile.InodeOf(st)
	if !ok || os.Geteuid() != 0 {
		return nil
	}
	uid, gid := hostOwner(f.ids, inode.UID, inode.GID)
	return f.to.Lchown(name, uid, gid)
}

// modes gives folders their owners and permissions when nothing is written to them any more, the deepest first.
func (f *flattener) modes() error {
	names := slices.Collect(maps.Keys(f.dirs))
	slices.SortFunc(names, func(a, b string) int {
		return strings.Count(path.Clean(b), "/") - strings.Count(path.Clean(a), "/")
	})
	for _, name := range names {
		now, err := f.to.Lstat(name)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && !now.IsDir() {
			continue // a higher layer has something else there
		}
		st := f.dirs[name]
		if err = errors.Join(err, f.own(name, st)); err == nil {
			err = f.to.Chmod(name, st.Mode()&(fs.ModePerm|fs.ModeSetgid|fs.ModeSticky))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
