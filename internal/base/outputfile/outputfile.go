// Package outputfile opens the files that take a job's standard output and error. Call it only in the
// job's container, as the job's user: the user chooses the paths.
package outputfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/osfile"
)

// maxStem leaves room for a dot and a number within the 255 bytes of a file's name.
const maxStem = 240

// Open opens a file for appending, after doing what the mode, such as jobvars.Replace, asks for.
func Open(name, mode string) (*os.File, error) {
	flags := os.O_WRONLY | os.O_CREATE | os.O_APPEND
	if mode == jobvars.Truncate {
		flags |= os.O_TRUNC
	}
	earlier, err := os.Stat(name)
	replaces := mode == jobvars.Replace && err == nil && earlier.Mode().IsRegular()

	// This comes first, so that a file which the user may not write is not renamed either.
	file, err := os.OpenFile(name, flags, 0o666)
	if err != nil || !replaces {
		return file, err
	}
	defer file.Close()

	// A rename is better than a copy: an attempt that is cut off may still write to the old file.
	dir, _ := filepath.Split(name)
	perm := earlier.Mode().Perm()
	if mayRename(name) && renameAside(name, dir) == nil {
		return create(name, flags, perm)
	}

	if earlier.Size() > 0 {
		err = copyAside(name, dir, perm)
	}
	if sandbox := os.Getenv("MESOS_SANDBOX"); err != nil && sandbox != "" { // the user may be unable to write to dir
		err = copyAside(name, sandbox+"/", perm)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "replace", Path: name, Err: fmt.Errorf("keep the earlier attempt's output: %w; to add to it, pass --append or --open-mode=append", err)}
	}
	return os.OpenFile(name, flags|os.O_TRUNC, 0o666)
}

// mayRename reports whether a new file can take the place of name. It could not stand in for a link,
// or for another user's file.
func mayRename(name string) bool {
	info, err := os.Lstat(name)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	inode, _ := osfile.InodeOf(info)
	return inode.Links == 1 && inode.UID == os.Geteuid()
}

// create gives a file its permissions regardless of the umask.
func create(name string, flags int, perm fs.FileMode) (*os.File, error) {
	file, err := os.OpenFile(name, flags, perm)
	if err == nil {
		_ = file.Chmod(perm) // some file systems have no modes
	}
	return file, err
}

// createHidden creates the first of .NAME.1, .NAME.2 and so on that dir does not have. Dir is empty
// or ends in a slash: cleaning it would change where a .. after a link leads.
func createHidden(name, dir string, perm fs.FileMode) (*os.File, error) {
	stem := filepath.Base(name)
	stem = strings.ToValidUTF8(stem[:min(len(stem), maxStem)], "")
	for n := 1; ; n++ {
		file, err := os.OpenFile(fmt.Sprintf("%s.%s.%d", dir, stem, n), os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
		if !errors.Is(err, fs.ErrExist) {
			return file, err
		}
	}
}

func renameAside(name, dir string) error {
	hidden, err := createHidden(name, dir, 0o600)
	if err != nil {
		return err
	}
	if err = cmp.Or(hidden.Close(), os.Rename(name, hidden.Name())); err != nil {
		_ = os.Remove(hidden.Name())
	}
	return err
}

func copyAside(name, dir string, perm fs.FileMode) error {
	from, err := os.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	hidden, err := createHidden(name, dir, perm|0o600)
	if err != nil {
		return err
	}

	_, err = io.Copy(hidden, from)
	if err = cmp.Or(err, hidden.Close()); err != nil {
		_ = os.Remove(hidden.Name())
	}
	return err
}
