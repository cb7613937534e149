//go:build unix

package local

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
)

// Stored machines open with and without first_port, and a new one begins after their ports.
func TestProvider_MachineFixtures(t *testing.T) {
	p, r := provider(t), request()
	require.NoError(t, os.CopyFS(p.Dir, os.DirFS("testdata/machines")))
	list, err := p.List(t.Context(), r.Scope)
	require.NoError(t, err)
	require.Equal(t, []pool.Machine{
		{Key: "m-old", ID: "/machines/m-old", Type: "small"},
		{Key: "m-ports", ID: "/machines/m-ports", Type: "small"},
	}, list)

	made, err := p.Create(t.Context(), r)
	require.NoError(t, err)
	stored, err := os.ReadFile(filepath.Join(made.ID, "machine.json"))
	require.NoError(t, err)
	require.Contains(t, string(stored), `"first_port":31030`)
}
