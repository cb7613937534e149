package work

import "os"

// isAppending reports false: the shells of Windows open a file for >> as they do for >.
func isAppending(*os.File) bool { return false }
