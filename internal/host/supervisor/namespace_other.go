//go:build unix && !linux

package supervisor

import (
	"os"
	"syscall"

	"github.com/meros-project/meros/isolation"
)

// Namespaces need Linux: child.fork refuses a plan that has any.
type namespaces struct{}

func (*supervised) openNamespaces(int) (*namespaces, error) { return &namespaces{}, nil }

func (*namespaces) close() {}

func newUserNamespace(*isolation.Plan) (*os.File, error) { return nil, nil }

func enterOwnUserNamespace(*syscall.SysProcAttr) {}

func raiseOOMScore(int) {}

func runInit() int { return exitNotStarted }
