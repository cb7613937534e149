//go:build !linux

package image

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/meros-project/meros/isolation"
)

var errNoMounts = errors.New("images are not supported on this system")

func mountLayers([]string, string, bool) error { return errNoMounts }

func (*Isolator) probe() (string, error) { return "", errNoMounts }

func unmountBelow(string) error { return nil }

func blocks(st fs.FileInfo) uint64 { return uint64(st.Size()) }

func openIn(*os.File, string, int) (*os.File, error) { return nil, errNoMounts }

func makeIn(*os.File, string, int, int) error { return errNoMounts }

func (*Isolator) mappingOf(isolation.IDMap) *mapping { return nil }

func (*mapping) mount(string, []string, string, bool) error { return errNoMounts }

const (
	readOnly   = syscall.O_RDONLY | syscall.O_NONBLOCK
	folderOnly = syscall.O_RDONLY
)

func changeTime(st fs.FileInfo) time.Time { return st.ModTime() }
