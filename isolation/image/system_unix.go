//go:build unix

package image

import "golang.org/x/sys/unix"

const noFollow = unix.O_NOFOLLOW
