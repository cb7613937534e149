package mpi

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDialectOf(t *testing.T) {
	for version, option := range map[string]string{"mpirun (Open MPI) 4.1.4\n": "--mca", "a warning\nmpirun (Open MPI) 5.0.11\n": "--prtemca"} {
		r, err := dialectOf(version)
		require.NoError(t, err)
		require.Equal(t, option, r.options[0])
	}
	_, err := dialectOf("HYDRA build details:\n    Version: 4.0.2\n")
	require.ErrorContains(t, err, `"HYDRA build details:" (allowed: Open MPI; MPICH`)
}

func FuzzDialectOf(f *testing.F) {
	f.Add("mpirun (Open MPI) 5.0.11")
	f.Fuzz(func(t *testing.T, version string) {
		r, err := dialectOf(version)
		require.Equal(t, err == nil, len(r.options) > 0)
	})
}
