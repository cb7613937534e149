package cgrouptree

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer/resource"
)

// unit makes a cgroup with these controllers, as a service manager does, and puts a process in it.
func (f *fake) unit(mount, path string, pid int, controllers ...string) string {
	dir := mount
	for name := range strings.SplitSeq(path, "/") {
		for _, c := range controllers {
			if !strings.Contains(contentOf(f.t, dir, "cgroup.subtree_control"), c) {
				require.NoError(f.t, f.write(filepath.Join(dir, "cgroup.subtree_control"), "+"+c))
			}
		}
		dir = filepath.Join(dir, name)
		if _, err := os.Lstat(dir); err != nil {
			require.NoError(f.t, f.mkdir(dir))
		}
	}
	require.NoError(f.t, f.write(filepath.Join(dir, "cgroup.procs"), strconv.Itoa(pid)))
	if f.in == nil {
		f.in = map[int]string{}
	}
	f.in[pid] = "/" + path
	f.taken()
	return dir
}

func contentOf(t *testing.T, path ...string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return strings.TrimSpace(string(b))
}

func sizedSpec(t *testing.T, container string, group *isolation.Group) *isolation.Spec {
	spec := isolationtest.Spec(t, container, "true")
	spec.Resources, spec.Group = resource.Must("cpus:1;mem:64"), group
	return spec
}

func TestDelegationChoosesTheRoot(t *testing.T) {
	for name, c := range map[string]struct{ own, given, root, lacks string }{
		"TasksUnit":    {"system.slice/a.service", tasksUnit, tasksUnit + "/containers", ""},
		"Scope":        {"user.slice/a.scope", "user.slice/a.scope", "user.slice/a.scope/containers", ""},
		"Subgroup":     {"system.slice/a.service/main", "system.slice/a.service", "system.slice/a.service/containers", ""},
		"Service":      {"system.slice/a.service", "system.slice/a.service", "system.slice/a.service/containers", ""},
		"MovedAlready": {"user.slice/a.scope/" + mainLeaf, "user.slice/a.scope", "user.slice/a.scope/containers", ""},
		// systemd could not start this service again while it has tasks.
		"ServiceThatTasksOutlive": {"system.slice/a.service", "system.slice/a.service", "meros", "DelegateSubgroup="},
		"ByHand":                  {"alice", "alice", "alice/containers", ""},
		"None":                    {"system.slice/a.service", "", "meros", "Delegate=yes"},
		// The subtree of user@.service is delegated to the user's systemd, not to what runs in it.
		"Terminal": {"user.slice/user@1.service/a.scope", "user.slice/user@1.service", "meros", "Delegate=yes"},
	} {
		t.Run(name, func(t *testing.T) {
			f, mount := second(t)
			f.killMode = "process"
			if name == "Service" {
				f.killMode = "control-group"
			}
			f.unit(mount, c.own, os.Getpid(), cpu, memory, pids)
			if c.given == tasksUnit {
				f.unit(mount, tasksUnit, 1<<22, cpu, memory, pids)
			}
			if c.given != "" {
				f.given = []string{filepath.Join(mount, c.given)}
			}
			i, err := newOn(Config{Slave: "s", Mounts: f.mounts}, f)
			require.NoError(t, err)
			require.NoError(t, i.Prepare(ctx, sizedSpec(t, "c", nil), &isolation.Plan{}))
			require.Equal(t, "67108864", contentOf(t, mount, c.root, "s.c/memory.max"))
			require.Equal(t, c.lacks == "", len(i.Lacks()) == 0, i.Lacks())
			require.Contains(t, strings.Join(i.Lacks(), ""), c.lacks)
			for _, w := range f.taken() {
				if c.root != topRoot {
					require.Contains(t, w, c.given, "nothing outside the subtree is changed")
					require.False(t, strings.HasPrefix(w, c.given+"/memory."), "the unit's own limits are systemd's")
				}
			}
		})
	}
}

func TestDelegationOfSomeControllers(t *testing.T) {
	f, mount := second(t)
	f.given = []string{f.unit(mount, "user.slice/a.scope", os.Getpid(), memory, pids)}
	i := f.isolator()
	require.Equal(t, []string{"no cpu controller, so that cpu time is not limited"}, i.Lacks())
	require.NoError(t, i.Prepare(ctx, sizedSpec(t, "c", nil), &isolation.Plan{}))
	require.Equal(t, "67108864", contentOf(t, f.given[0], "containers/s.c/memory.max"))
}

func TestTakeoverFromAnotherRoot(t *testing.T) {
	for _, old := range []string{topRoot, "user.slice/earlier.scope/containers"} {
		f, mount := second(t)
		before := f.isolator(func(c *Config) { c.Root = old })
		alone, member := sizedSpec(t, "alone", nil), sizedSpec(t, "member", &isolation.Group{ID: "g"})
		for n, spec := range []*isolation.Spec{alone, member, sizedSpec(t, "orphan", nil)} {
			require.NoError(t, before.Prepare(ctx, spec, &isolation.Plan{}))
			require.NoError(t, before.Attach(ctx, spec.Container, 1<<22+n))
		}
		f.given = []string{f.unit(mount, "user.slice/a.scope", os.Getpid(), cpu, memory, pids)}
		if old != topRoot { // only a process leads there
			f.in[1<<22+1] = "/" + old + "/s.+g/s.member"
		}

		i := f.isolator()
		require.NoError(t, i.Recover(ctx, []isolation.Recovered{{Spec: alone, PID: 1 << 22}, {Spec: member, PID: 1<<22 + 1}}))
		require.NoDirExists(t, filepath.Join(mount, old, "s.orphan"))
		for container, path := range map[string]string{"alone": "s.alone", "member": "s.+g/s.member"} {
			require.NoError(t, i.Update(ctx, container, resource.Must("cpus:1;mem:128"), nil))
			require.Equal(t, "134217728", contentOf(t, mount, old, path, "memory.max"))
			usage, err := i.Usage(ctx, container)
			require.NoError(t, err)
			require.Equal(t, 1, usage.Processes)
			require.NoError(t, i.Cleanup(ctx, container))
		}
		require.NoDirExists(t, filepath.Join(mount, old))
		require.NoError(t, i.Prepare(ctx, member, &isolation.Plan{}))
		require.DirExists(t, filepath.Join(f.given[0], "containers/s.+g/s.member"))
	}
}
