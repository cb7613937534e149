package command

import (
	"os"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// The tests must stay away from any cluster that the developer is connected to.
func init() {
	for _, flag := range append([]string{"token", "context"}, cmdutil.ConnectionFlags...) {
		_ = os.Unsetenv(cmdutil.VariableOf(flag))
	}
	_ = os.Setenv("MEROS_CONFIG", os.DevNull)
}
