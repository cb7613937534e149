package cgrouptree

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

const (
	// topRoot holds the containers on a host that delegates no subtree.
	topRoot = "meros"
	// tasksUnit is the cgroup of deploy/systemd/meros-tasks.service. That unit is never restarted, so it
	// suits every version of systemd.
	tasksUnit = "meros-tasks.service"
	// The children of a delegated cgroup. Cgroup v2 gives controllers only to the children of a cgroup
	// without processes, so the processes move to mainLeaf.
	containersChild, mainLeaf = "containers", "meros-main"
)

// chooseRoot sets Config.Root, which is empty, to a place in a delegated subtree if there is one.
func (i *Isolator) chooseRoot(table string) {
	i.cfg.Root, i.defaultRoot = topRoot, true
	in, _ := i.kernel.membership(os.Getpid())
	mount := unifiedMount(table)
	dir := i.findDelegated(mount, whereMounted(table, "", in[""]))
	rel, err := filepath.Rel(mount, dir)
	if dir == "" || err != nil {
		if strings.Contains(in[""], ".slice/") {
			i.lacks = append(i.lacks, "no usable cgroup is delegated to the slave, so tasks are in /"+topRoot+
				", which systemd does not support (install "+tasksUnit+", or "+unitAdvice+")")
		}
		return
	}
	i.cfg.Root = filepath.Join(rel, containersChild)
	for _, h := range i.hierarchies {
		if h.version != 2 {
			continue
		}
		b, _ := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
		given := append(strings.Fields(string(b)), devices)
		h.has = slices.DeleteFunc(h.has, func(name string) bool { return !slices.Contains(given, name) })
	}
}

// findDelegated returns the directory of the cgroup v2 that this process may manage, or "". own is
// the directory of the process's cgroup.
func (i *Isolator) findDelegated(mount, own string) string {
	if unit := filepath.Join(mount, tasksUnit); mount != "" && i.kernel.delegated(unit) {
		return unit
	}
	if filepath.Base(own) == mainLeaf { // an earlier isolator of this process has moved it
		own = filepath.Dir(own)
	}
	switch parent := filepath.Dir(own); {
	case own == "":
	case !isUnit(own) && isUnit(parent) && i.kernel.delegated(parent): // DelegateSubgroup=
		return parent
	case !i.kernel.delegated(own):
	case !strings.HasSuffix(own, ".service"):
		return own
	case slices.Contains([]string{"control-group", "mixed"}, i.kernel.unitProperty(own, "KillMode")):
		// systemd starts the next run in this very cgroup. If tasks outlived this run, their
		// controllers would still be enabled there, and every start would fail with EBUSY.
		return own
	}
	return ""
}

// isUnit reports whether a cgroup is that of a systemd unit with processes.
func isUnit(dir string) bool {
	return strings.HasSuffix(dir, ".service") || strings.HasSuffix(dir, ".scope")
}

// unifiedMount returns where cgroup v2 is mounted writable, or "".
func unifiedMount(table string) string {
	for line := range strings.Lines(table) {
		if m, ok := parseMount(strings.TrimSuffix(line, "\n")); ok && m.kind == "cgroup2" && !m.readOnly {
			return m.path
		}
	}
	return ""
}

// claimNamespaceRoot reports whether the cgroup at a mount point is a container's. Only the host's
// root, which has no type, can both hold processes and give controllers to its children.
func (i *Isolator) claimNamespaceRoot(mount string) bool {
	kind, err := os.ReadFile(filepath.Join(mount, "cgroup.type"))
	if strings.TrimSpace(string(kind)) == "domain threaded" {
		// An early release enabled this controller beside the processes, which keeps them from moving.
		_ = i.kernel.write(filepath.Join(mount, "cgroup.subtree_control"), "-"+cpu)
	}
	return err == nil
}

// evacuateTries bounds the passes over a cgroup whose processes fork while they are moved.
const evacuateTries = 10

// evacuate moves the processes of a delegated cgroup into its child mainLeaf.
func (i *Isolator) evacuate(dir string) error {
	leaf := filepath.Join(dir, mainLeaf)
	if err := i.kernel.mkdir(leaf); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	for range evacuateTries {
		b, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		if err != nil || len(b) == 0 {
			return err
		}
		for _, pid := range strings.Fields(string(b)) {
			if err := i.kernel.write(filepath.Join(leaf, "cgroup.procs"), pid); err != nil && !errors.Is(err, syscall.ESRCH) {
				return fmt.Errorf("move process %s to %s: %w", pid, leaf, err)
			}
		}
	}
	return fmt.Errorf("%s has processes that cannot be moved to %s", dir, mainLeaf)
}

// unitAdvice says how a service gets a cgroup that it can use.
const unitAdvice = "set Delegate=yes in its unit, with DelegateSubgroup=main if it has KillMode=process"

// errNotDelegated explains to a user other than root how to get limits.
var errNotDelegated = errors.New("cgroup: no limits on cpu, memory and processes, because no usable cgroup v2 is delegated to the slave " +
	"(start it with systemd-run --user --scope -p Delegate=yes, or " + unitAdvice + ")")
