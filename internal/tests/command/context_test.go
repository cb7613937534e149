package command

import (
	"os"

	"github.com/meros-project/meros/internal/api/connection"
)

// The tests must stay away from any cluster that the developer is connected to.
func init() {
	for _, flag := range append([]string{"token", "context"}, connection.Flags...) {
		_ = os.Unsetenv(connection.VariableOf(flag))
	}
	_ = os.Setenv("MEROS_CONFIG", os.DevNull)
}
