package namespace

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

func TestIDMapIsOfferedToImages(t *testing.T) {
	offered := func(i *Isolator, network offer.Network, uid int, capabilities ...string) *isolation.IDMap {
		spec := isolationtest.Spec(t, "c", "true")
		spec.Image, spec.Network = &offer.Image{Reference: "any"}, network
		plan := &isolation.Plan{User: &isolation.User{UID: uid, GID: 100}, Capabilities: capabilities}
		require.NoError(t, i.Prepare(t.Context(), spec, plan))
		return plan.IDMap
	}
	i := &Isolator{cfg: Config{IDBase: DefaultIDBase}}
	if os.Geteuid() != 0 {
		own := &isolation.IDMap{RootUID: os.Geteuid(), RootGID: os.Getegid(), Single: true}
		require.Equal(t, own, offered(i, offer.NetworkHost, 1000), "a user without root can map only itself")
		return
	}
	require.Equal(t, &isolation.IDMap{RootUID: 1000, RootGID: 100, Base: DefaultIDBase, Size: idCount}, offered(i, offer.NetworkHost, 1000))
	require.Empty(t, i.Lacks())
	require.Nil(t, offered(i, offer.NetworkHost, 0), "the container's root is never the host's")
	require.NotNil(t, offered(i, offer.NetworkHost, 1000, "chown"))
	require.NotNil(t, offered(i, offer.NetworkNone, 1000, "net_bind_service"))
	require.Nil(t, offered(i, offer.NetworkHost, 1000, "net_bind_service"), "which would not work on the host's network")
	require.Nil(t, offered(i, offer.NetworkNone, 1000, "sys_nice"))
	require.Nil(t, offered(&Isolator{cfg: Config{NoUserNamespaces: true}}, offer.NetworkHost, 1000))

	i.noUserNamespace = errors.New("turned off")
	require.Nil(t, offered(i, offer.NetworkHost, 1000))
	require.Equal(t, []string{"no user namespaces (turned off), so images run without capabilities and not as root"}, i.Lacks())
	require.EqualError(t, Config{IDBase: 1000}.Validate(), "namespace: config: IDBase is 1000 (allowed: 65536 to 2146435072)")
}

func TestPersistentVolumesAreMarked(t *testing.T) {
	spec := isolationtest.Spec(t, "c", "true")
	spec.Image = &offer.Image{Reference: "any"}
	plan := &isolation.Plan{Mounts: []isolation.Mount{{Target: "a", Source: "/srv/volumes/roles/r/v"}, {Target: "b", Source: "/srv/executors"}}}
	require.NoError(t, (&Isolator{cfg: Config{Volumes: "/srv/volumes"}}).Prepare(t.Context(), spec, plan))
	require.True(t, plan.Mounts[0].Persistent)
	require.False(t, plan.Mounts[1].Persistent)
}

func TestCheckIDsFree(t *testing.T) {
	const base = 2000000
	for _, c := range []struct {
		file, text string
		taken      bool
	}{
		{"passwd", "a:x:1999999:1::/:/bin/sh\nb:x:3048576:1::/:/bin/sh\n# comment\n+::::::\n", false},
		{"passwd", "a:x:2000000:1::/:/bin/sh", true},
		{"group", "a:x:3048575:\r\n", true},
		{"subuid", "a:1934464:65536\n", false},
		{"subgid", "a:1934464:65537\n", true},
	} {
		etc := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(etc, c.file), []byte(c.text), 0o644))
		if err := checkIDsFree(etc, base); c.taken {
			require.ErrorContains(t, err, `"a" in `+filepath.Join(etc, c.file)+" has IDs between 2000000 and 3048575")
		} else {
			require.NoError(t, err, c.text)
		}
	}
}
