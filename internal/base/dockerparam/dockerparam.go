// Package dockerparam knows the options of `docker run` that ask for what every task gets anyway.
package dockerparam

import (
	"slices"
	"strings"
)

// Defaults lists those options as an error shows them.
const Defaults = "interactive=false, oom-kill-disable=false, privileged=false, publish-all=false, restart=no, rm=true, tty=false, volume-driver=local"

// IsDefault reports whether an option is one of Defaults.
func IsDefault(key, value string) bool {
	return slices.Contains(strings.Split(Defaults, ", "), key+"="+value)
}
