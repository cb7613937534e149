//go:build !unix

package procgroup

import (
	"os"
	"os/exec"
)

// Detach does nothing on this system.
func Detach(*exec.Cmd) {}

// Kill kills the process alone.
func Kill(p *os.Process) error { return p.Kill() }
