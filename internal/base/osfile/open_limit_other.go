//go:build !unix

package osfile

import "math"

// OpenLimit returns how many files this process may open.
func OpenLimit() int { return math.MaxInt32 }
