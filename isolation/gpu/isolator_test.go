package gpu

import (
	"fmt"
	"os"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func newIsolator(t *testing.T, dir string) *Isolator {
	i, err := New(Config{Dir: dir, Devices: []string{"a", "b", "c"}, Resolve: func(devices []string) (Edits, error) {
		e := Edits{Environment: []string{"DRIVER=1"}, Mounts: []isolation.Mount{{Source: "/lib/x", Target: "/lib/x"}, {Source: "/opt/y", Target: "/lib/y"}}}
		for _, d := range devices {
			e.Nodes = append(e.Nodes, isolation.Device{Path: "/dev/" + d})
		}
		return e, nil
	}})
	require.NoError(t, err)
	return i
}

func specOf(container string, gpus int) *isolation.Spec {
	return &isolation.Spec{Container: container, Sandbox: "/sandbox", Resources: resource.Must(fmt.Sprint("cpus:1;gpus:", gpus))}
}

func prepare(t *testing.T, i *Isolator, container string, gpus int) (string, error) {
	plan := &isolation.Plan{}
	err := i.Prepare(t.Context(), specOf(container, gpus), plan)
	return plan.Getenv("MEROS_GPUS"), err
}

func requireGPUs(t *testing.T, i *Isolator, container string, gpus int, want string) {
	t.Helper()
	got, err := prepare(t, i, container, gpus)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestIsolatorContract(t *testing.T) {
	isolationtest.TestIsolator(t, func(t *testing.T) isolation.Isolator { return newIsolator(t, t.TempDir()) }, nil)
}

func TestIsolatorEditsThePlan(t *testing.T) {
	i := newIsolator(t, t.TempDir())
	var none, host, image isolation.Plan
	require.NoError(t, i.Prepare(t.Context(), specOf("none", 0), &none))
	require.Zero(t, none)
	require.NoError(t, i.Prepare(t.Context(), specOf("host", 2), &host))
	require.Equal(t, []isolation.Device{{Path: "/dev/a"}, {Path: "/dev/b"}}, host.Devices)
	require.Equal(t, []string{"DRIVER=1", "MEROS_GPUS=a,b"}, host.Environment)
	require.Len(t, host.Mounts, 1)
	spec := specOf("image", 1)
	spec.Image = &offer.Image{}
	require.NoError(t, i.Prepare(t.Context(), spec, &image))
	require.Equal(t, []isolation.Device{{Path: "/dev/c"}}, image.Devices)
	require.Len(t, image.Mounts, 2)

	require.NoError(t, i.Update(t.Context(), "host", resource.Must("gpus:2"), nil))
	require.ErrorContains(t, i.Update(t.Context(), "host", resource.Must("gpus:3"), nil), "keeps the 2 that it started with")
}

func TestIsolatorWaitsForGPUsThatAreBeingReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIsolator(t, t.TempDir())
		requireGPUs(t, i, "first", 2, "a,b")
		_, err := prepare(t, i, "huge", 4)
		require.ErrorContains(t, err, "gpus: is 4 (allowed: at most the slave's 3 devices)")
		_, err = prepare(t, i, "late", 2)
		require.ErrorContains(t, err, "gpus: needs 2, but too few of the slave's 3 devices are free")
		got := make(chan string)
		go func() { gpus, _ := prepare(t, i, "next", 3); got <- gpus }()
		synctest.Wait()
		require.NoError(t, i.Cleanup(t.Context(), "first"))
		require.Equal(t, "a,b,c", <-got)
	})
}

func TestIsolatorKeepsAssignmentsAcrossRestarts(t *testing.T) {
	dir := t.TempDir()
	i := newIsolator(t, dir)
	requireGPUs(t, i, "ended", 1, "a")
	requireGPUs(t, i, "running", 1, "b")
	running := []isolation.Recovered{{Spec: &isolation.Spec{Container: "running"}}}
	for range 2 {
		i = newIsolator(t, dir)
		require.NoError(t, i.Recover(t.Context(), running))
		requireGPUs(t, i, "new", 2, "a,c")
		requireGPUs(t, i, "running", 1, "b")
	}

	require.NoError(t, os.Truncate(i.path(), 10))
	require.ErrorContains(t, i.Recover(t.Context(), running), "assignments.json cannot be read")
	require.NoError(t, i.Recover(t.Context(), []isolation.Recovered{{Spec: specOf("other", 0)}}))

	require.NoError(t, os.RemoveAll(dir))
	_, err := prepare(t, i, "unrecorded", 1)
	require.ErrorContains(t, err, "record the GPUs")
	require.Empty(t, i.assigned)
}

func TestConfigValidate(t *testing.T) {
	for want, cfg := range map[string]Config{`Devices[1] is "a"`: {Devices: []string{"a", "a"}}, "Resolve is nil": {Devices: []string{"a"}}, `Dir is "x"`: {Dir: "x"}, "Dir is empty": {}} {
		_, err := New(cfg)
		require.ErrorContains(t, err, want)
	}
}
