//go:build !linux

package supervisor

import (
	"os"

	"github.com/meros-project/meros/isolation"
)

// namespaces are for Linux.
type namespaces struct{}

func openNamespaces(int) (*namespaces, error) { return &namespaces{}, nil }

func (*namespaces) close() {}

// newUserNamespace returns nil: beginning.start refuses a plan with namespaces.
func newUserNamespace(*isolation.Plan) (*os.File, error) { return nil, nil }
