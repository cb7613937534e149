package gpu

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer/resource"
)

func shareSpec(container string) *isolation.Spec {
	return &isolation.Spec{Container: container, Sandbox: "/sandbox", Resources: resource.Must("cpus:1;gpu_shares:1")}
}

// sharing gives out "a" whole, and divides "b" and "c".
func sharing(t *testing.T, dir string, shares int) *Isolator {
	i := newIsolator(t, dir)
	i.cfg.SharedDevices, i.cfg.SharesPerDevice = 2, shares
	return i
}

func takeShare(t *testing.T, i *Isolator, container string) string {
	var plan isolation.Plan
	require.NoError(t, i.Prepare(t.Context(), shareSpec(container), &plan))
	require.Equal(t, []isolation.Device{{Path: "/dev/" + plan.Getenv("MEROS_GPUS")}}, plan.Devices)
	return plan.Getenv("MEROS_GPUS")
}

func TestShares_SpreadOverDevices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := sharing(t, t.TempDir(), 2)
		require.Equal(t, []string{"b", "c", "b"}, []string{takeShare(t, i, "1"), takeShare(t, i, "2"), takeShare(t, i, "3")})
		require.NoError(t, i.Cleanup(t.Context(), "1"))
		require.NoError(t, i.Cleanup(t.Context(), "3"))
		require.Equal(t, []string{"b", "b", "c"}, []string{takeShare(t, i, "4"), takeShare(t, i, "5"), takeShare(t, i, "6")})
		require.ErrorContains(t, i.Prepare(t.Context(), shareSpec("7"), &isolation.Plan{}), "none is free")
		require.ErrorContains(t, i.Prepare(t.Context(), specOf("two", 2), &isolation.Plan{}), "at most the slave's 1 devices")
		requireGPUs(t, i, "whole", 1, "a")
		require.ErrorContains(t, i.Update(t.Context(), "6", resource.Must("gpu_shares:2"), nil), "keeps the 1")
		require.ErrorContains(t, i.Update(t.Context(), "6", resource.Must("gpus:1"), nil), "keeps the 0")
	})
}

func TestShares_StoredOnesNeedTheSameDivision(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/shares")))
	running := []isolation.Recovered{{Spec: specOf("whole", 1)}, {Spec: shareSpec("first")}}
	require.ErrorContains(t, sharing(t, dir, 3).Recover(t.Context(), running), "divided in another way")
	require.ErrorContains(t, newIsolator(t, dir).Recover(t.Context(), running), "divided in another way")
	require.NoError(t, sharing(t, dir, 3).Recover(t.Context(), running[:1]), "the shared devices are idle")

	i := sharing(t, dir, 2)
	require.NoError(t, i.Recover(t.Context(), running))
	require.Equal(t, []string{"b", "b", "c"}, []string{takeShare(t, i, "2"), takeShare(t, i, "3"), takeShare(t, i, "4")}, "the first has a share of c")
}
