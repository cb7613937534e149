package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func FuzzSettings(f *testing.F) {
	f.Add("current: a\ncontexts:\n  a: &x {master: [a, b]}\n  b: *x\n")
	f.Add("master: [a:1]\ninsecure: true")
	f.Fuzz(func(t *testing.T, content string) {
		if file, err := connection.ParseContexts([]byte(content)); err == nil {
			for name := range file.Contexts {
				require.NoError(t, connection.CheckContextName(name))
			}
		}
		_ = cmdutil.ApplyConfig(newTasks(), []byte(content))
	})
}
