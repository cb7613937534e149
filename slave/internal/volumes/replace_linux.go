package volumes

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// syncTree flushes a directory's whole file system, which is far faster than file by file.
func syncTree(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}

// replaceDir puts one directory in the place of another, in one step.
func replaceDir(from, to string) error {
	if unix.Rename(from, to) == nil { // it was empty
		return nil
	}
	if err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_EXCHANGE); err != nil {
		return fmt.Errorf("its file system cannot exchange two directories: %w", err)
	}
	return nil
}
