//go:build !linux

package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// syncTree flushes the files and directories below dir.
func syncTree(dir string) error {
	return walkVolume(context.Background(), dir, func(parent *os.Root, _ string, info fs.FileInfo) error {
		if info.Mode()&fs.ModeSymlink != 0 {
			return nil
		}
		f, err := parent.Open(info.Name())
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

// replaceDir puts one directory in the place of an empty one, in one step.
func replaceDir(from, to string) error {
	if err := syscall.Rename(from, to); err != nil {
		return fmt.Errorf("on this system only an empty volume can be replaced: %w", err)
	}
	return nil
}
