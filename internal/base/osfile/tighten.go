package osfile

import (
	"io/fs"
	"os"
)

// Tighten limits path to the permissions in allowed, if it belongs to this user and others can write
// to it, as after Kubernetes has applied a pod's fsGroup. It leaves links and shared directories such
// as /tmp alone, and a world-readable directory stays readable. It reports no failure: a caller that
// depends on the mode must check it.
func Tighten(path string, allowed fs.FileMode) {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Perm()&0o022 == 0 || info.Mode()&fs.ModeSticky != 0 {
		return
	}
	inode, known := InodeOf(info)
	owned := known && inode.UID == os.Geteuid()
	plain := info.IsDir() || info.Mode().IsRegular()
	if !owned || !plain {
		return
	}
	if info.IsDir() && info.Mode().Perm()&0o004 != 0 {
		allowed = 0o755 // its owner has opened it to all readers, which fsGroup never does
	}
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()
	if opened, err := f.Stat(); err == nil && os.SameFile(info, opened) { // not swapped for a link meanwhile
		_ = f.Chmod(info.Mode().Perm() & allowed)
	}
}
