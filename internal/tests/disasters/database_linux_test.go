//go:build integration

package disasters

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/counterdb"
)

// A database is an app that counts on its volume. Only a move changes which copy is the newest.
type database struct {
	w       *world
	journal string
	read    int // how many of the journal's entries were checked

	host  *node  // has the newest copy; nil from its loss until an instance runs again
	dir   string // of that copy
	count int    // the last that was confirmed there
	// reachable is true if the cluster has settled since the host was last off. Otherwise nothing
	// need know of the newest copy, and an instance may run on an older one.
	reachable bool
}

func (d *database) deploy(w *world) {
	d.w = w
	d.journal = w.sharedFile("database")
	app, err := json.Marshal(map[string]any{
		"id": "/db", "cmd": counterdb.Command(d.journal, 500*time.Millisecond), "cpus": 0.1, "mem": 32,
		"container": map[string]any{"type": "MESOS", "volumes": []any{map[string]any{
			"containerPath": counterdb.VolumePath, "mode": "RW", "persistent": map[string]any{"size": 8, "onLoss": "wait"}}}},
	})
	check(err)
	file := filepath.Join(w.dir, "db.json")
	w.write(file, string(app))
	w.original.insist("apply", "--detach", file)
	w.await(d.checkRuns)
}

func (d *database) volume() string { return filepath.Base(d.dir) }

// giveUp accepts the loss of the newest copy. Whatever runs next is the newest.
func (d *database) giveUp() {
	d.newEntries()
	d.host, d.reachable = nil, false
}

func (d *database) newEntries() []counterdb.Entry {
	entries, err := counterdb.ReadJournal(d.journal)
	check(err)
	entries = entries[d.read:]
	d.read += len(entries)
	return entries
}

func (d *database) follow(e counterdb.Entry) {
	slaves := d.w.original.slaves
	d.host = slaves[slices.IndexFunc(slaves, func(n *node) bool { return n.name == e.Host })]
	d.dir = e.Dir
	d.count = e.Count
}

// move runs a command that moves the volume, and checks that the new copy has every confirmed count.
func (d *database) move(target *node, command []string) {
	d.checkJournal()
	moved := false
	d.w.await(func() *failure {
		a := d.w.original.try(command...)
		moved = moved || a.ok()
		if !moved && !d.w.original.hasVolumeOn(target) { // an election may hide the answer
			return unmet(ruleStep, "meros %s: %v", strings.Join(command, " "), a)
		}
		return nil
	})
	d.w.await(func() *failure {
		for _, e := range d.newEntries() {
			if e.Count <= d.count {
				fail(ruleOlder, "%s confirms the count %d after a move at %d", e.Host, e.Count, d.count)
			}
			d.follow(e)
		}
		if d.host != target {
			return unmet(ruleWork, "the database does not start on %s after its move", target.name)
		}
		return nil
	})
}

// A volumeRow is a line of meros volumes.
type volumeRow struct{ ID, Hostname, State string }

func (s *site) hasVolumeOn(n *node) bool {
	var rows []volumeRow
	inUse := func(v volumeRow) bool { return v.Hostname == n.name && v.State == "in-use" }
	return s.read(&rows, "volumes") == nil && slices.ContainsFunc(rows, inUse)
}

// checkJournal judges what was confirmed since the last call, and returns how often the newest copy counted.
func (d *database) checkJournal() (counted int) {
	if d.host != nil && !d.host.running() {
		d.reachable = false
	}
	for _, e := range d.newEntries() {
		switch {
		case !strings.HasPrefix(e.Host, d.w.original.name):
			fail(ruleCrossed, "the database runs on %s", e.Host)
		case d.host == nil || e.Dir == d.dir && e.Count > d.count:
			d.follow(e)
			counted++
		case e.Dir == d.dir:
			fail(ruleDestroyed, "%s confirms the count %d after %d", e.Dir, e.Count, d.count)
		case d.reachable:
			fail(ruleOlder, "it counts %d in %s, while %s has the count %d in %s", e.Count, e.Dir, d.host.name, d.count, d.dir)
		}
	}
	if d.host == nil {
		return counted
	}
	if found, err := counterdb.Count(d.dir); err != nil || found < d.count {
		fail(ruleDestroyed, "%s has the count %d after confirming %d (%v)", d.dir, found, d.count, err)
	}
	return counted
}

// checkRuns expects the newest copy to be in use, if its slave runs.
func (d *database) checkRuns() *failure {
	counted := d.checkJournal()
	switch {
	case d.host == nil:
		return unmet(ruleWork, "the database does not start")
	case !d.host.running():
		return nil
	case counted == 0 || !d.w.original.hasVolumeOn(d.host):
		return unmet(ruleWork, "the database does not run on %s, which has its newest data", d.host.name)
	}
	return nil
}
