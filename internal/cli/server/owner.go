package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/master/filestore"
)

// KeepOwner gives what root has left in a master's folder to the folder's owner, as whom the master runs. Links are neither followed nor given away.
func KeepOwner(dir string) error { return keepOwnerBelow(dir, ".") }

// keepOwnerBelow is KeepOwner for one subdirectory of dir.
func keepOwnerBelow(dir, subdirectory string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer root.Close()
	top, err := root.Stat(".")
	if err != nil {
		return err
	}
	owner, _ := osfile.InodeOf(top)
	if owner.UID == 0 {
		return nil
	}
	err = fs.WalkDir(root.FS(), subdirectory, func(path string, _ fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = root.Lstat(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // not created yet, or renamed by a running master
			return nil
		}
		if err != nil {
			return err
		}
		inode, ok := osfile.InodeOf(info)
		if !ok || inode.UID != 0 || !info.IsDir() && (!info.Mode().IsRegular() || inode.Links > 1) {
			return nil
		}
		return root.Lchown(path, owner.UID, owner.GID)
	})
	if err != nil {
		return fmt.Errorf("give the master's files back to the owner of %s: %w", dir, err)
	}
	return nil
}

// An ownedDir is the target of a move, which leaves a cluster's files to the directory's owner.
type ownedDir struct{ filestore.Dir }

func (d ownedDir) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	cluster, name, _ := strings.Cut(key, "/")
	isMarker := !strings.Contains(name, "/") // a move writes it last
	if !isMarker {
		return d.Dir.Put(ctx, key, size, r)
	}
	// Running masters use the files as soon as they see the marker.
	if err := keepOwnerBelow(string(d.Dir), cluster); err != nil {
		return err
	}
	if err := d.Dir.Put(ctx, key, size, r); err != nil {
		return err
	}
	return keepOwnerBelow(string(d.Dir), cluster)
}
