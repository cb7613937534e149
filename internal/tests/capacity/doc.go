// Package capacity tests that nodes in small cgroups can hold, load again and finish all that they
// have accepted.
package capacity
