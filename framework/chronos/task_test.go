package chronos

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The fixture is a job as encodeSpec wrote it when roles and GPUs were introduced.
func TestTask_StoredJobWithRoleGPUsAndParameters(t *testing.T) {
	stored, err := os.ReadFile("testdata/stored-role.json")
	require.NoError(t, err)
	j, err := decodeSpec(stored)
	require.NoError(t, err)
	got, bad := task(&j, chronoscore.Run{})
	require.Nil(t, bad)
	require.Equal(t, "a", got.Role)
	require.Equal(t, resource.Units(2), got.Task.Resources.Scalar(resource.GPUs))
	require.Equal(t, []offer.Volume{{HostPath: "/srv/a", ContainerPath: "/data", ReadOnly: true}}, got.Task.Volumes)
	require.Equal(t, &offer.Resolver{Hosts: []offer.HostEntry{{Name: "db", Address: "192.0.2.1"}}, Nameservers: []string{"192.0.2.53"}}, got.Task.Resolver)
}

// The fixture is a job as encodeSpec wrote it when secrets were introduced.
func TestTask_StoredJobWithSecrets(t *testing.T) {
	stored, err := os.ReadFile("testdata/stored-secrets.json")
	require.NoError(t, err)
	j, err := decodeSpec(stored)
	require.NoError(t, err)
	got, bad := task(&j, chronoscore.Run{})
	require.Nil(t, bad)
	require.Equal(t, []offer.SecretRef{{Name: "a/db", Variable: "PASSWORD"}, {Name: "a/key", Path: "key", Owner: "7:8", Mode: 0o440}}, got.Task.Secrets)
}

// storedTask returns the task of a stored job, which must encode to the same bytes again.
func storedTask(t *testing.T, path string) (Job, launcher.Task) {
	stored, err := os.ReadFile(path)
	require.NoError(t, err)
	j, err := decodeSpec(stored)
	require.NoError(t, err)
	require.Equal(t, string(stored), string(encodeSpec(j)))
	got, bad := task(&j, chronoscore.Run{})
	require.Nil(t, bad)
	return j, got
}

// The fixture is a job as encodeSpec wrote it when disk limits were introduced.
func TestTask_StoredJobWithDiskIO(t *testing.T) {
	_, got := storedTask(t, "testdata/stored-disk-io.json")
	require.Equal(t, offer.DiskIO{Bandwidth: 50, IOPS: 500}, got.Task.DiskIO)
}

// The fixture is a job as encodeSpec wrote it when cpu limits and GPU shares were introduced.
func TestTask_StoredJobWithCPULimit(t *testing.T) {
	j, got := storedTask(t, "testdata/stored-idle.json")
	require.Equal(t, []offer.Limit{{Name: "cpus", Amount: offer.NoLimit}}, got.Task.Limits)
	require.EqualValues(t, 1000, got.Task.Resources.Scalar("gpu_shares"))

	j.CPULimit = 0.5
	_, bad := task(&j, chronoscore.Run{})
	require.ErrorContains(t, bad, "at least cpus")
}

// The fixture is a job as encodeSpec wrote it when NotifyOnSuccess was introduced.
func TestTask_StoredJobWithNotifyOnSuccess(t *testing.T) {
	j, _ := storedTask(t, "testdata/stored-notify.jsonl")
	require.True(t, j.NotifyOnSuccess)

	var earlier struct{ Name, Command, CPUs, Mem, Disk any }
	require.NoError(t, strict(encodeSpec(j), &earlier), "as a release without the field reads it")
}

// The fixture is a job as encodeSpec wrote it when shell jobs began to get their arguments.
func TestTask_StoredJobWithShellArguments(t *testing.T) {
	j, got := storedTask(t, "testdata/stored-arguments.jsonl")
	require.True(t, j.NotifyOnSuccess)
	require.Equal(t, "ls -l $HOME", got.Task.Command.Value)
	require.Equal(t, "ls '$x'", command(&j, chronoscore.Run{Arguments: "$x"}).Value)

	object, _, _ := bytes.Cut(encodeSpec(j), []byte("\n"))
	earlier, err := decodeSpec(object)
	require.NoError(t, err)
	require.Equal(t, "ls;", command(&earlier, chronoscore.Run{}).Value)
	require.Equal(t, object, encodeSpec(earlier), "pausing it changes nothing else")
}

// The fixture is a job as encodeSpec wrote it when host roots were introduced.
func TestTask_StoredJobWithHostRoots(t *testing.T) {
	j, got := storedTask(t, "testdata/stored-host-roots.jsonl")
	require.True(t, j.NotifyOnSuccess)
	require.Equal(t, "/srv/a", got.Task.Command.URIs[0].HostRoot)

	var earlier struct{ Name, Command, CPUs, Mem, Disk, Fetch any }
	require.NoError(t, strict(encodeSpec(j), &earlier), "as a release without the field reads it")
}

// A retry inherits where its own run has failed, and the next run cannot take that history from it.
// Without retries, the next run is what tries another slave.
func TestTask_Lineage(t *testing.T) {
	lineage := func(j Job, r chronoscore.Run) string {
		j.CPUs, j.Mem, j.Disk = 1, 32, 32
		got, bad := task(&j, r)
		require.Nil(t, bad)
		return got.Lineage
	}
	first, retry, next := chronoscore.Run{Due: 60_000}, chronoscore.Run{Due: 60_000, Attempt: 1, Failures: 1}, chronoscore.Run{Due: 120_000}

	retried := NewJob("tick", "true")
	require.Equal(t, lineage(retried, first), lineage(retried, retry))
	require.NotEqual(t, lineage(retried, first), lineage(retried, next))

	noRetries, once := retried, retried
	noRetries.Retries = 0
	once.AtMostOnce = true
	for _, j := range []Job{noRetries, once} {
		require.NotEmpty(t, lineage(j, first))
		require.Equal(t, lineage(j, first), lineage(j, next))
	}
}
