package isolation_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
)

// Earlier releases stored a container's plan in its run file, and a program's own Runner may store it.
func TestStoredPlanOfASlaveWithoutRoot(t *testing.T) {
	want := isolation.Plan{IDMap: &isolation.IDMap{RootUID: 1000, RootGID: 1001, Single: true}, Namespaces: &isolation.Namespaces{
		Hidden: []string{"/home/alice"}, Shown: []string{"/home/alice/project"}, ShownReadOnly: []string{"/home/alice/bin/node"},
		Overlay: &isolation.Overlay{Layers: []string{"/w/layers/a", "/w/layers/b"}, Upper: "/w/upper", Work: "/w/work"}}}
	require.NoError(t, want.SetContainerUser(&isolation.User{UID: 70, GID: 71, Groups: []int{5}, Name: "app", Home: "/app"}))
	text, err := os.ReadFile("testdata/plan_rootless.json")
	require.NoError(t, err)
	var got isolation.Plan
	require.NoError(t, json.Unmarshal(text, &got))
	require.Equal(t, want, got)
}

// A borrower's spec is stored in its run file, from which a restarted slave finds its cgroup.
func TestStoredSpecOfABorrower(t *testing.T) {
	text, err := os.ReadFile("testdata/spec_borrowed.json")
	require.NoError(t, err)
	var got isolation.Spec
	require.NoError(t, json.Unmarshal(text, &got))
	require.True(t, got.Borrowed)
	require.Equal(t, got.Resources, got.Resources.Revocable())
}

func TestStoredPlanWithACgroupNamespace(t *testing.T) {
	text, err := os.ReadFile("testdata/plan_cgroups.json")
	require.NoError(t, err)
	var got isolation.Plan
	require.NoError(t, json.Unmarshal(text, &got))
	require.Equal(t, isolation.Plan{Namespaces: &isolation.Namespaces{Cgroups: true}, Cgroups: &isolation.Cgroups{Folder: "/sys/fs/cgroup/meros/s.c"}}, got)
}

func TestPlan_ReadsAStoredSandboxPath(t *testing.T) {
	stored, err := os.ReadFile("testdata/plan_sandbox_at.json")
	require.NoError(t, err)
	var got isolation.Plan
	require.NoError(t, json.Unmarshal(stored, &got))
	require.Equal(t, isolation.Plan{Namespaces: &isolation.Namespaces{Sandbox: "/w/slaves/s/t", SandboxAt: "/w/links/0123456789ab", Among: "/w/slaves"}}, got)
}
