package cgrouptree

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/isolation"
)

// findFormer records the containers and groups that an earlier run made under another Root. They stay
// there until they end, because a process that is moved leaves its memory charges behind.
func (i *Isolator) findFormer(running []isolation.Recovered) error {
	var roots []string
	if i.defaultRoot {
		roots = append(roots, topRoot)
	}
	for _, r := range running {
		if root := i.rootOfProcess(r, i.cfg.Slave); root != "" && !slices.Contains(roots, root) {
			roots = append(roots, root)
		}
	}
	for _, root := range roots {
		if root == i.cfg.Root {
			continue
		}
		i.unprotectRoot(root)
		for _, h := range i.hierarchies {
			names, err := folders(filepath.Join(h.mount, root))
			if err != nil {
				return err
			}
			for _, name := range names {
				if i.isOwn(name) {
					i.former.Store(name, root)
				}
			}
		}
	}
	return nil
}

// unprotectRoot resets the unbounded memory.low that earlier releases gave a Root. Under systemd it
// also protects the page cache of ended containers, for good. Any other value is the administrator's.
func (i *Isolator) unprotectRoot(root string) {
	h := i.with(memory)
	if h == nil || h.version != 2 {
		return
	}

	file := filepath.Join(h.mount, root, "memory.low")
	if low, err := readNumber(file); err != nil || low != unlimited {
		return
	}
	if err := i.kernel.write(file, "0"); err != nil {
		i.cfg.Logger.Warn("failed to reset the memory protection of the tasks' cgroup; write 0 to the file", "file", file, "err", err)
	}
}

// adoptFormerName records where a container is, if its cgroups carry Config.FormerSlave.
func (i *Isolator) adoptFormerName(r isolation.Recovered) {
	slave := i.cfg.FormerSlave
	if slave == "" || slave == i.cfg.Slave {
		return
	}
	name := slave + "." + plainName(r.Spec.Container)
	var at place
	if g := r.Spec.Group; g != nil {
		at = place{pod: slave + ".+" + plainName(g.ID), shared: g.Shared}
	}
	h := cmp.Or(i.with(memory), i.with(cpu))
	for _, root := range []string{i.cfg.Root, topRoot, i.rootOfProcess(r, slave)} {
		if _, err := os.Lstat(filepath.Join(h.mount, root, at.path(), name)); err != nil {
			continue
		}
		i.formerNames.Store(r.Spec.Container, name)
		i.former.Store(cmp.Or(at.pod, name), root)
		if at.pod != "" {
			i.mu.Lock()
			i.nested[name] = at
			i.mu.Unlock()
		}
		return
	}
}

// rootOfProcess returns the Root under which a container's first process runs, or "" if that is
// unknown or the container is where a new one would be.
func (i *Isolator) rootOfProcess(r isolation.Recovered, slave string) string {
	h := cmp.Or(i.with(memory), i.with(cpu))
	if _, err := os.Lstat(i.group(r.Spec.Container).in(h)); err == nil || r.PID == 0 {
		return ""
	}
	in, _ := i.kernel.membership(r.PID) // it may have ended
	path := h.pathIn(in)
	prefix := "/" + slave + "."
	if root, _, ok := strings.Cut(path, prefix); ok && strings.HasSuffix(path, prefix+plainName(r.Spec.Container)) && !strings.Contains(root, "/..") {
		return strings.TrimPrefix(root, "/")
	}
	return ""
}

// isOwn reports whether a cgroup directly below a Root belongs to this slave.
func (i *Isolator) isOwn(name string) bool { return strings.HasPrefix(name, i.cfg.Slave+".") }

// rootOf returns the Root of a group, or of a container that is in none.
func (i *Isolator) rootOf(top string) string {
	if root, ok := i.former.Load(top); ok {
		return root.(string)
	}
	return i.cfg.Root
}

// tops returns the names of this slave's groups, and of its containers that are in none.
func (i *Isolator) tops() (map[string]bool, error) {
	tops := map[string]bool{}
	for _, h := range i.hierarchies {
		names, err := folders(filepath.Join(h.mount, i.cfg.Root))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if i.isOwn(name) {
				tops[name] = true
			}
		}
	}
	for name := range i.former.Range {
		tops[name.(string)] = true
	}
	return tops, nil
}
