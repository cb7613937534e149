package taskdir

import (
	"slices"

	"golang.org/x/sys/unix"
)

// deniesSearch reports whether a user certainly cannot pass through a directory.
func deniesSearch(dir string, uid int, groups []int) bool {
	var st unix.Stat_t
	if unix.Lstat(dir, &st) != nil || int(st.Uid) == uid || st.Mode&unix.S_IXOTH != 0 {
		return false
	}
	if st.Mode&unix.S_IXGRP == 0 { // also the mask of an ACL
		return true
	}
	_, err := unix.Getxattr(dir, "system.posix_acl_access", nil)
	hasACL := err == nil
	return !hasACL && !slices.Contains(groups, int(st.Gid))
}
