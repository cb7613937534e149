//go:build !linux

package supervisor

import (
	"errors"
	"net"
	"os"
)

func self() (string, error) { return os.Executable() }

// sealedProgram fails: here programs are executed from files only.
func sealedProgram(...string) (string, error) { return "", errors.ErrUnsupported }

func sendProgram(net.Conn) {}

func nameProcess(string) {}

func protectMemory() {}

func memoryFile(string, []byte) (*os.File, error) { return nil, errors.ErrUnsupported }
