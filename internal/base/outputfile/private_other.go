//go:build !linux

package outputfile

import "os"

// isOnRootMount reports false: only Linux has containers of images.
func isOnRootMount(*os.File) bool { return false }

func isOnPrivateShm(*os.File) bool { return false }
