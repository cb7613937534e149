// Package procfs reads what the kernel says about processes and the machine. It gives root access
// to the private files of other users' processes in /proc, also without CAP_SYS_PTRACE, which
// Docker withholds by default.
package procfs
