package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/meros-project/meros/internal/base/osfile"
)

// KeepOwner gives what root has left in a master's folder to the folder's owner, as whom the master runs. Links are neither followed nor given away.
func KeepOwner(dir string) error {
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
	err = fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := root.Lstat(path)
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
		return fmt.Errorf("give the master's files back to the owner of its work directory: %w", err)
	}
	return nil
}
