package cgrouptree

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer/resource"
)

func TestTaskCapacity_Version2(t *testing.T) {
	limited := Capacity{CPUs: 0.5, Memory: 512 * mebi}
	for name, c := range map[string]struct {
		options, root string
		want          Capacity
	}{
		"ReadOnly":            {"ro", "", limited},
		"TasksLeaveTheLimits": {"rw", "", Capacity{}},
		"RootWithinTheLimits": {"rw", "pod/tasks", Capacity{CPUs: 0.5, Memory: 1024 * mebi}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			own := f.unit(f.mount(2, c.options, cpu, memory), "pod/app", os.Getpid(), cpu, memory)
			f.put(filepath.Join(own, "../cpu.max"), "25000 50000\n")
			f.put(filepath.Join(own, "cpu.max"), "200000 100000\n")
			f.put(filepath.Join(own, "../memory.max"), "1073741824\n")
			f.put(filepath.Join(own, "memory.max"), "536870912\n")
			require.Equal(t, c.want, taskCapacity(Config{Mounts: f.mounts, Root: c.root}, f))
			require.Empty(t, f.taken())
		})
	}
}

func TestTaskCapacity_Version1(t *testing.T) {
	f := newFake(t)
	cpus, mem := f.mount(1, "rw", cpu, cpuacct), f.mount(1, "rw", memory)
	i := f.isolator(func(c *Config) { c.TotalMemory = 100 * mebi })
	require.NoError(t, i.Prepare(ctx, sizedSpec(t, "c", nil), &isolation.Plan{}))
	require.Zero(t, taskCapacity(Config{Mounts: f.mounts}, f), "the slave's own limit does not count")
	f.put(filepath.Join(cpus, "cpu.cfs_quota_us"), "150000\n")
	f.put(filepath.Join(mem, "memory.stat"), "hierarchical_memory_limit 536870912\n")
	require.Equal(t, Capacity{CPUs: 1.5, Memory: 512 * mebi}, taskCapacity(Config{Mounts: f.mounts}, f))
}

func TestTakeoverFromASharedName(t *testing.T) {
	f, mount := second(t)
	before := f.isolator()
	group := &isolation.Group{ID: "g"}
	alone, member := sizedSpec(t, "alone", nil), sizedSpec(t, "member", group)
	for n, spec := range []*isolation.Spec{alone, member, sizedSpec(t, "foreign", nil), sizedSpec(t, "foreign-member", group)} {
		require.NoError(t, before.Prepare(ctx, spec, &isolation.Plan{}))
		require.NoError(t, before.Attach(ctx, spec.Container, 1<<22+n))
	}

	i := f.isolator(func(c *Config) { c.Slave, c.FormerSlave = "new", "s" })
	require.NoError(t, i.Recover(ctx, []isolation.Recovered{{Spec: alone}, {Spec: member}}))
	for container, path := range map[string]string{"alone": "meros/s.alone", "member": "meros/s.+g/s.member"} {
		require.NoError(t, i.Update(ctx, container, resource.Must("cpus:1;mem:128"), nil))
		require.Equal(t, "134217728", contentOf(t, mount, path, "memory.max"))
		require.NoError(t, i.Cleanup(ctx, container))
		require.NoDirExists(t, filepath.Join(mount, path))
	}
	require.NotEmpty(t, contentOf(t, mount, "meros/s.foreign/cgroup.procs"))
	require.NotEmpty(t, contentOf(t, mount, "meros/s.+g/s.foreign-member/cgroup.procs"))
	require.NoError(t, i.Prepare(ctx, sizedSpec(t, "later", nil), &isolation.Plan{}))
	require.DirExists(t, filepath.Join(mount, "meros/new.later"))
}
