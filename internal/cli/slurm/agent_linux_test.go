package slurm

import (
	"crypto/tls"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/mpi"
)

// startAgent serves a job of one node with four cpus, and puts the test inside it.
func startAgent(t *testing.T, v variables) *agent {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	mask, address := umask(0o022), listener.Addr().String()
	umask(mask)
	a := newAgent(0, t.TempDir())
	a.free, a.addresses = []int{4}, []string{address}
	a.job = jobFile{spec: spec{Tasks: []int{1}, CPUs: []int{4}, Umask: mask}, Number: 7, Hosts: []string{"s1"}, Leader: address, Key: "right"}
	require.NoError(t, a.prepare(v, listener))
	t.Cleanup(func() { _ = a.file.Close() })
	for name, value := range a.local {
		t.Setenv(name, value)
	}
	t.Chdir(t.TempDir())
	return a
}

// stepOutput runs a shell script with srun, and returns the lines of its output.
func stepOutput(t *testing.T, options, script string) (lines []string, status int, messages string) {
	require.NoError(t, os.WriteFile("step.sh", []byte(script), 0o600))
	_, status, messages = runWith("", "srun -o out "+options+" sh step.sh")
	content, _ := os.ReadFile("out") // a step that is refused has none
	return strings.Fields(string(content)), status, messages
}

func TestAgent_ObeysOnlyTheJobsKey(t *testing.T) {
	a := startAgent(t, variables{})
	marker := filepath.Join(t.TempDir(), "ran")
	order := request{Task: &taskRequest{Argv: convert[[]byte]([]string{"/bin/sh", "-c", ">" + marker})}}
	for _, key := range []string{"wrong", ""} {
		_, err := dialAgent(a.job.Leader, key, order)
		assert.Error(t, err)
	}
	assert.ErrorContains(t, newAgent(1, "").join(variables{}), "no key")
	plain, err := net.Dial("tcp", a.job.Leader)
	require.NoError(t, err)
	defer plain.Close()
	require.NoError(t, json.NewEncoder(plain).Encode(order))
	assert.Error(t, json.NewDecoder(plain).Decode(&frame{}))

	// This client accepts the agent, and shows the certificate of another key.
	config, err := mpi.TLSConfig("wrong")
	require.NoError(t, err)
	config.VerifyConnection = nil
	conn, err := tls.Dial("tcp", a.job.Leader, config)
	require.NoError(t, err)
	defer conn.Close()
	_ = newLink(conn).send(order) // the agent may have closed the connection
	assert.Error(t, newLink(conn).receive(&frame{}))
	assert.NoFileExists(t, marker)

	l, err := dialAgent(a.job.Leader, a.job.Key, order)
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, l.receive(&frame{}))
	assert.FileExists(t, marker)
}

func TestSrun_GivesEachTaskItsOwnGPUs(t *testing.T) {
	startAgent(t, variables{"CUDA_VISIBLE_DEVICES": "a,b,c,d"})
	const script = `echo $CUDA_VISIBLE_DEVICES; touch $SLURM_STEP_ID.$SLURM_PROCID
until [ $(ls $SLURM_STEP_ID.* | wc -l) = $SLURM_NTASKS ]; do sleep 0.01; done`
	for options, want := range map[string][]string{"-n2 --gpus-per-task 2": {"a,b", "c,d"}, "-n1 --gres gpu:1": {"a"}, "-n1 -G 3": {"a,b,c"},
		"-n2": {"a,b,c,d", "a,b,c,d"}, "-n2 --gpus-per-task 2 --gpu-bind none": {"a,b,c,d", "a,b,c,d"}, "-n1 --gres none": {}} {
		got, _, messages := stepOutput(t, options, script)
		assert.ElementsMatch(t, want, got, options, messages)
	}
}

func TestStep_BindsByTasksPerGPU(t *testing.T) {
	t.Setenv("SLURM_NTASKS_PER_GPU", "2")
	s := step{call: &call{}, job: &jobFile{spec: spec{Tasks: []int{4}}}}
	assert.Equal(t, 1, s.gpusOfTask(&shape{}, []int{4}))
	assert.Equal(t, allGPUs, s.gpusOfTask(&shape{}, []int{1}))
	t.Setenv("SLURM_GPU_BIND", "none")
	assert.Equal(t, allGPUs, s.gpusOfTask(&shape{}, []int{4}))
}

func TestSrun_KillsTheRestAfterWait(t *testing.T) {
	startAgent(t, variables{})
	got, status, _ := stepOutput(t, "-n2 --wait 1", `[ $SLURM_PROCID = 0 ] || { sleep 20; echo late; }`)
	assert.Empty(t, got)
	assert.Equal(t, 128+sigKill, status)
}

func TestSrun_IgnoresNothingInSilence(t *testing.T) {
	startAgent(t, variables{})
	for options, want := range map[string]string{"--uid ann": "error: --uid", "-C ssd": "error: --constraint",
		"--ntasks-per-gpu 2": "error: --ntasks-per-gpu", "--mem 1G": "warning: --mem", "-n2 --gres gpu:1": "warning: --gres"} {
		_, _, messages := stepOutput(t, options, "")
		assert.Contains(t, messages, want)
	}
	t.Setenv("SLURM_LABELIO", "1")
	got, _, _ := stepOutput(t, "", "echo x")
	assert.Equal(t, []string{"0:", "x"}, got)
}
