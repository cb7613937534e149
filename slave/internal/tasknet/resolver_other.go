//go:build !linux

package tasknet

import (
	"errors"
	"os"

	"github.com/meros-project/meros/isolation/process"
)

func coverHostFile(process.ID, string, string, os.FileInfo) error { return errors.ErrUnsupported }
