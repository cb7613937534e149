// Package careless tests the library under a careless host program. The host overwrites every argument
// and result, and each of its callbacks in turn exits its goroutine, blocks, calls back in and panics.
//
// The list of calls and callbacks comes from the exported API. A new one fails the test until a story
// uses it through host.call or host.at, or testdata/exempt.txt says why none does.
//
// To pass, copy arguments with plain.Clone, and guard goroutines with internal/base/goexit.
package careless
