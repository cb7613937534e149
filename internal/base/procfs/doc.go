// Package procfs gives root access to the private files of other users' processes in /proc, also
// without CAP_SYS_PTRACE, which Docker withholds by default.
package procfs
