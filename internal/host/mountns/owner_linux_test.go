package mountns

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
)

// The change stops with its task, and the next task completes it.
func TestGiveVolume_EndsWithItsTask(t *testing.T) {
	const inside, outside = 999, 100_999
	volume := isolation.Mount{Source: t.TempDir(), Persistent: true}
	file := filepath.Join(volume.Source, "data")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	if os.Geteuid() != 0 || os.Chown(file, outside, outside) != nil {
		t.Skip("needs the right to give files away")
	}
	require.NoError(t, os.Chown(file, inside, inside))
	fileOwner := func() int {
		st, err := os.Stat(file)
		require.NoError(t, err)
		return ownerOf(st).uid
	}
	plan := &isolation.Plan{
		IDMap:         &isolation.IDMap{Base: 100_000, Size: 65536},
		ContainerUser: &isolation.User{UID: inside},
		User:          &isolation.User{UID: outside, GID: outside},
	}
	killed := make(chan struct{})
	close(killed)
	require.ErrorIs(t, (&room{plan: plan, cancel: killed}).giveVolume(volume), context.Canceled)
	require.Equal(t, inside, fileOwner())
	require.NoError(t, (&room{plan: plan}).giveVolume(volume))
	require.Equal(t, outside, fileOwner())
}

// A volume that a task without a user namespace got is converted, unless another user has closed it.
func TestGiveVolume_AfterAnotherOwner(t *testing.T) {
	const inside, outside, nobody, alice = 999, 100_999, 65534, 1000
	plan := &isolation.Plan{
		IDMap:         &isolation.IDMap{RootUID: nobody, RootGID: nobody, Base: 100_000, Size: 65536},
		ContainerUser: &isolation.User{UID: inside},
		User:          &isolation.User{UID: outside, GID: outside},
	}
	for _, c := range []struct {
		owner int
		mode  os.FileMode
		want  int
	}{
		{inside, 0o700, outside},
		{nobody, 0o777, outside},
		{alice, 0o777, outside},
		{alice, 0o700, alice},
		{nobody, 0o700, nobody},
		{100_070, 0o777, 100_070},
	} {
		volume := isolation.Mount{Source: t.TempDir(), Persistent: true}
		if os.Geteuid() != 0 || os.Chown(volume.Source, outside, outside) != nil {
			t.Skip("needs the right to give files away")
		}
		require.NoError(t, os.Chown(volume.Source, c.owner, c.owner))
		require.NoError(t, os.Chmod(volume.Source, c.mode))
		require.NoError(t, (&room{plan: plan}).giveVolume(volume))
		st, err := os.Stat(volume.Source)
		require.NoError(t, err)
		require.Equal(t, c.want, ownerOf(st).uid, "%+v", c)
		require.Equal(t, c.mode, st.Mode().Perm())
	}
}
