// Package lazy puts off work that a package would otherwise do when it is initialised. Every
// command, supervisor and function call starts the whole program, and few of them need the result.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles expr at its first call. It panics if expr is invalid.
func Regexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}
