// Package programinfo has what the REST interfaces of Marathon and Chronos say about the program
// that runs them: its version, and its log level, which they can also change.
package programinfo

import "runtime/debug"

// Version returns the version of the program's module.
func Version() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "(devel)"
}
