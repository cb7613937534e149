// Package launchercore makes the launcher's decisions: what waits, where it is launched, and what
// follows when it ends.
//
// A Core is a deterministic state machine that changes only in Step. It has no clock, I/O or
// goroutine: time is an argument, and package launcher performs the effects in order.
package launchercore
