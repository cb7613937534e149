// Package privilege sets what a task's processes may do: it looks up and becomes their user, resolves
// their capabilities, and compiles their seccomp filter.
package privilege
