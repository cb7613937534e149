//go:build !unix

package slurm

import (
	"errors"
	"syscall"
)

// Only the commands run here. Slaves, and so agents, need Unix.

func umask(int) (old int)            { return 0o022 }
func ownSoftLimits() softLimits      { return softLimits{} }
func (softLimits) raise()            {}
func ownGroup() *syscall.SysProcAttr { return nil }
func signalGroup(_, _ int)           {}

func execWithLimits(_, _ string, _ []string) error { return errors.ErrUnsupported }
