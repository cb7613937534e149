package mountns

import "os"

// Rootless reports whether containers share the slave's user, so that only mounts protect its files.
// It is also true in the user namespace that the supervisor of such a slave runs in.
func Rootless() bool { return os.Geteuid() != 0 }
