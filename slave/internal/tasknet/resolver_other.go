//go:build !linux

package tasknet

import (
	"errors"
	"os"

	"github.com/meros-project/meros/internal/base/proctree"
)

func coverHostFile(proctree.ID, string, string, os.FileInfo) error { return errors.ErrUnsupported }
