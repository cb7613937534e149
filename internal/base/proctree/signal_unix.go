//go:build unix

package proctree

import "syscall"

const sigStop = syscall.SIGSTOP
