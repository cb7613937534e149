package proctree

import (
	"os"
	"sync"
)

// A Table is all processes that ran at one moment.
type Table struct {
	all      table
	children map[int][]int
	tags     *sync.Map // by process number; each is read once, since containers share supervisors
}

// Processes looks at all processes of the machine.
func Processes() Table {
	all := snapshot()
	return Table{all: all, children: all.children(), tags: new(sync.Map)}
}

// Has reports whether the process ran.
func (t Table) Has(id ID) bool { return id.PID > 0 && t.all[id.PID].id == id }

// Descendants are all processes that descend from another one, which must not be the machine's first; none if that did not run.
func (t Table) Descendants(of ID) []ID {
	if !t.Has(of) {
		return nil
	}
	return t.all.below(of.PID, t.children)
}

// Orphans returns the other children of a supervisor that belong to the container whose first
// process is first, with their descendants. They are recognized by their session or by ID.Tag.
func (t Table) Orphans(supervisor, first ID) []ID {
	if !t.Has(supervisor) {
		return nil
	}
	var ids []ID
	for _, pid := range t.children[supervisor.PID] {
		if e := t.all[pid]; e.id != first && (e.session == first.PID || t.tagged(pid, first)) {
			ids = append(append(ids, e.id), t.all.below(pid, t.children)...)
		}
	}
	return ids
}

func (t Table) tagged(pid int, first ID) bool {
	known, ok := t.tags.Load(pid)
	if !ok {
		known = tagOf(pid)
		t.tags.Store(pid, known)
	}
	tag := known.(uint64)
	return tag != 0 && tag == first.tag()
}

// Namespace returns all processes in the PID namespace of a process, or none if that namespace is
// the caller's own.
func (t Table) Namespace(of ID) []ID {
	name := pidNamespaceOf(of.PID)
	if name == "" || name == pidNamespaceOf(os.Getpid()) || !of.Alive() {
		return nil
	}
	var ids []ID
	for pid, e := range t.all {
		if pidNamespaceOf(pid) == name {
			ids = append(ids, e.id)
		}
	}
	return ids
}
