//go:build !unix

package resultfile

import "io/fs"

const plainFileOnly = 0

// sameOwner trusts no file, since no slave runs on this system.
func sameOwner(_, _ fs.FileInfo) bool { return false }
