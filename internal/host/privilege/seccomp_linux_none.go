//go:build linux && !(amd64 || arm64)

package privilege

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// CompileFilter fails: there is no filter here.
func CompileFilter(isolation.Seccomp) (*unix.SockFprog, error) {
	return nil, errors.New("seccomp filters are not supported on this system")
}
