//go:build integration

package disasters

import (
	"slices"

	"github.com/meros-project/meros/internal/testutil/advice"
)

const maxSlaves = 5

func (s *site) addSlave() {
	n := s.newNode("slave")
	s.slaves = append(s.slaves, n)
	s.join(n)
}

func (w *world) joinSlave(int) bool {
	if len(w.original.slaves) >= maxSlaves {
		return false
	}
	w.original.addSlave()
	return true
}

func (w *world) loseSlaveDirectory(n *node) {
	s := w.original
	s.lostSlaves = append(s.lostSlaves, n.id)
	s.empty(n)
	if w.database.host != n {
		return
	}
	w.database.giveUp()
	for _, other := range s.slaves { // they may have older copies, which are now the best that there is
		if other.id != "" && !other.running() {
			s.startAgain(other)
		}
	}
}

// runningSlaves returns the slaves that take work, and those that are drained, as last listed.
func (s *site) runningSlaves() (active, drained []*node) {
	for _, n := range filter(s.slaves, (*node).running) {
		if n.drained {
			drained = append(drained, n)
		} else {
			active = append(active, n)
		}
	}
	return active, drained
}

// databaseFirst makes the pick 0 stand for the slave that matters most.
func (w *world) databaseFirst(slaves []*node) []*node {
	isHost := func(n *node) bool { return n == w.database.host }
	return append(filter(slaves, isHost), filter(slaves, func(n *node) bool { return !isHost(n) })...)
}

// drain empties a slave. If that has the database, the command says how to move it.
func (w *world) drain(pick int) bool {
	s := w.original
	active, _ := s.runningSlaves()
	if len(active) < 2 || !w.database.host.running() {
		return false
	}
	n := choose(w.databaseFirst(active), pick)
	printed := s.insist("drain", n.id).String()
	if n != w.database.host {
		return true
	}
	commands := advice.Commands(printed)
	i := slices.IndexFunc(commands, func(args []string) bool { return hasPrefix(args, "volumes", "move") })
	if i < 0 {
		fail(ruleAdvice, "meros drain does not say how to move the database: %s", printed)
	}
	target := choose(filter(active, func(other *node) bool { return other != n }), pick)
	w.database.move(target, s.fillIn(commands[i], map[string]string{"SLAVE": target.id}))
	return true
}

func (w *world) reactivate(pick int) bool {
	_, drained := w.original.runningSlaves()
	n := choose(drained, pick)
	if n != nil {
		w.original.insist("reactivate", n.id)
	}
	return n != nil
}

func (w *world) moveVolume(pick int) bool {
	active, _ := w.original.runningSlaves()
	target := choose(filter(active, func(n *node) bool { return n != w.database.host }), pick)
	if target == nil || !w.database.host.running() {
		return false
	}
	w.database.move(target, []string{"volumes", "move", w.database.volume(), target.id})
	return true
}

// switchOff leaves a slave that takes work.
func (w *world) switchOff(pick int) bool {
	active, drained := w.original.runningSlaves()
	if len(active) < 2 {
		active = nil
	}
	n := choose(append(drained, w.databaseFirst(active)...), pick)
	if n != nil {
		w.original.stop(n)
	}
	return n != nil
}

func (w *world) switchOn(pick int) bool {
	n := choose(filter(w.original.slaves, func(n *node) bool { return !n.running() }), pick)
	if n != nil {
		w.original.startAgain(n)
	}
	return n != nil
}
