package slurm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func testSlaves() []client.Slave {
	slave := func(host, partition string, cpus, mem, gpus float64) client.Slave {
		return client.Slave{Hostname: host, State: "connected", Attributes: map[string]any{"partition": partition},
			Resources: client.Amounts{"cpus": cpus, "mem": mem, "gpus": gpus}}
	}
	return []client.Slave{slave("a1", "cpu", 4, 2048, 0), slave("a2", "cpu", 4, 4096, 0), slave("g1", "gpu", 8, 16384, 2)}
}

func shapeOf(t *testing.T, table optionTable, line string) (*reader, shape) {
	given, _, err := table.parse(strings.Fields(line), false)
	require.NoError(t, err, line)
	r := &reader{options: given}
	return r, readShape(r)
}

func TestShape_Arrange(t *testing.T) {
	for line, want := range map[string]string{
		"":                              "[1] cpus:1;mem:512 true",
		"-p gpu":                        "[1] cpus:1;mem:2048 true",
		"-n 8":                          "[8] cpus:8;mem:4096 true",
		"-n 7 -p cpu":                   "[4 3] cpus:4;mem:2048 true",
		"-n 100":                        "[8 8 8 8 8 8 8 8 8 7 7 7 7] cpus:8;mem:4096 false",
		"-N 1 -n 9":                     "[9] cpus:9;mem:4608 false",
		"-N 2 -n 1":                     "[1] cpus:1;mem:512 true",
		"-N 2 -c 2 --mem 1G":            "[1 1] cpus:2;mem:1024 true",
		"-n 5 --ntasks-per-node 2":      "[2 2 1] cpus:2;mem:1024 true",
		"-w a[1-2] --mem-per-cpu 10":    "[1 1] cpus:1;mem:10 true",
		"-w a1 -G 1":                    "[1] cpus:1;gpus:1;mem:512 false",
		"--gres gpu:2 --mem-per-gpu 1G": "[1] cpus:1;gpus:2;mem:2048 true",
		"-N 2 --exclusive":              "[1 1] cpus:4;mem:2048 true",
		"-p gpu --exclusive":            "[1] cpus:8;gpus:2;mem:16384 true",
		"-x a1 --mem 0":                 "[1] cpus:1;mem:4096 true",
		"-p nosuch":                     `invalid partition "nosuch" (allowed: all, cpu, gpu)`,
		"-w nosuch":                     "no slave has the host name",
		"-N 1 -n 3 --ntasks-per-node 2": "hold fewer",
		"--mem 1 --mem-per-cpu 1":       "exclude each other",
		"--gres gpu:a100:1":             "(allowed: GPUs without a type)",
		"-G a:1 --gres gpu:b":           "the job's other GPUs",
		"-n 4 --ntasks-per-gpu 2":       "[4] cpus:4;gpus:2;mem:2048 true",
		"-n 3 --ntasks-per-gpu 2":       "must divide",
		"-G 1.5":                        "must be a number",
		"-G 2 --gpus-per-task 1":        "[2] cpus:2;gpus:2;mem:1024 true",
		"-G 3 --gpus-per-task 2":        "must divide",
		"-N 2 --cores-per-socket 3":     "[3 3] cpus:3;mem:1536 true",
		"-B 9999:9999:9999":             "too large",
		"-B 1:1:1:1":                    "must be SOCKETS",
		"-O -n 100":                     "[100] cpus:1;mem:512 true",
		"-C a|b":                        "no alternatives",
	} {
		r, s := shapeOf(t, sbatchOptions, line)
		l, err := s.arrange(testSlaves())
		got := fmt.Sprint(r.err, err)
		if r.err == nil && err == nil {
			got = fmt.Sprint(l.tasks, " ", l.members[0].Task.Resources, " ", l.fits)
		}
		assert.Contains(t, got, want, line)
	}
}

func TestStep_Place(t *testing.T) {
	t.Setenv("SLURM_CPUS_PER_TASK", "2")
	j := &jobFile{spec: spec{Tasks: []int{2, 2, 1}, CPUs: []int{4, 4, 2}}, Hosts: []string{"a", "b", "c"}}
	for _, c := range []struct {
		line       string
		free, want []int
	}{
		{"", j.CPUs, []int{2, 2, 1}},
		{"-n 10", j.CPUs, []int{4, 4, 2}},
		{"-n 11", j.CPUs, nil},
		{"-n 11 -O", j.CPUs, []int{4, 4, 3}},
		{"-n 6 -c 2", j.CPUs, nil},
		{"--ntasks-per-node 1", j.CPUs, []int{1, 1, 1}},
		{"--ntasks-per-node 1 -x a", j.CPUs, []int{0, 1, 1}},
		{"-G 2 --gpus-per-task 1", j.CPUs, []int{1, 1, 0}},
		{"--gres gpu:2 --gpus-per-task 1", j.CPUs, []int{2, 2, 2}},
		{"-N 4", j.CPUs, nil},
		{"-N1 -n1 -w c", j.CPUs, []int{0, 0, 1}},
		{"-N2 -n2 -w c", j.CPUs, []int{1, 0, 1}},
		{"-n1", []int{2, 4, 2}, []int{0, 1, 0}},
		{"-n1 -w a", []int{0, 4, 2}, nil},
		{"-N2 -n2 -w a", []int{0, 4, 2}, nil},
	} {
		r, s := shapeOf(t, srunOptions, c.line)
		want, err := j.stepFor(r, &s)
		require.NoError(t, err, c.line)
		assert.Equal(t, c.want, want.place(j.Hosts, c.free, nil), c.line)
	}
}

func TestStep_PlaceByGPUs(t *testing.T) {
	t.Setenv("SLURM_GPUS_PER_TASK", "1")
	j := &jobFile{spec: spec{Tasks: []int{2, 2}, CPUs: []int{4, 4}, GPUs: []int{2, 2}}, Hosts: []string{"a", "b"}}
	for _, c := range []struct {
		line       string
		free, want []int
	}{
		{"", []int{0, 0}, []int{2, 2}},
		{"--gpus-per-task 1", []int{2, 1}, nil},
		{"-n8", j.GPUs, []int{4, 4}},
		{"-n8 --gpus-per-task 1", j.GPUs, nil},
		{"-n1 --gpus-per-task 1", []int{0, 1}, []int{0, 1}},
		{"-n1 -G2", []int{1, 2}, []int{0, 1}},
		{"-n1 --gres gpu:2", []int{1, 1}, nil},
		{"-n1 --gres none", []int{0, 0}, []int{1, 0}},
	} {
		r, s := shapeOf(t, srunOptions, c.line)
		want, err := j.stepFor(r, &s)
		require.NoError(t, err, c.line)
		assert.Equal(t, c.want, want.place(j.Hosts, j.CPUs, c.free), c.line)
	}
}

func TestEnvironment_HasNoCredentialAndNothingOfAnotherJob(t *testing.T) {
	const token = "meros_0123456789abcdef_0123456789abcdef0123456789abcdef"
	for name, value := range map[string]string{"MEROS_TOKEN": token, "COPY": token, "MEROS_MASTER": "m:1", "MEROS_RANK": "5", "KEPT": "1", "HOME": "/h",
		"SLURM_NTASKS": "4", jobFileVariable: "/sandbox/job.json", "PATH": binDirectory("/sandbox/job.json") + ":/bin"} {
		t.Setenv(name, value)
	}
	c, _ := testCall(nil)
	v := c.inherited()
	assert.Subset(t, v, variables{"MEROS_MASTER": "m:1", "KEPT": "1", "PATH": "/bin"})
	for _, name := range []string{"MEROS_TOKEN", "COPY", "MEROS_RANK", "SLURM_NTASKS", jobFileVariable} {
		assert.NotContains(t, v, name)
	}
	own := variables{"HOME": "/h", "A": "1", "B": "2"}
	assert.Equal(t, variables{"HOME": "/h"}, own.exported("NONE"))
	assert.Equal(t, variables{"HOME": "/h", "A": "1", "C": "x=y"}, own.exported("A,C=x=y"))
	assert.Equal(t, variables{"HOME": "/h", "A": "3", "B": "2"}, own.exported("A=3,all"))
}

func TestSinfo_ASlaveThatIsAwayIsNotIdle(t *testing.T) {
	for _, away := range []string{"recovering", "disconnected"} {
		slave := testSlaves()[0]
		slave.State = away
		g := nodeGroup{slaves: []*client.Slave{&slave}}
		assert.Equal(t, []any{"unk", [4]int{0, 0, 4, 4}}, []any{g.state().short, g.cpus()})
	}
}
