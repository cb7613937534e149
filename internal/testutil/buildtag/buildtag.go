// Package buildtag reads the running program's build tags. A constant behind a build constraint
// would be simpler, but would make Go compile every test again for each set of tags.
package buildtag

import (
	"runtime/debug"
	"slices"
	"strings"
)

// Integration reports whether the program was built with the tag `integration`.
func Integration() bool {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return false
	}
	return slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), "integration")
	})
}
