package mastercore

import "iter"

// A TaskChange is a task that is not as an older view has it.
type TaskChange struct {
	Task      // as it is; a lost one as it was
	New  bool // the older view does not have it
	Lost bool // this view lacks it, and it was not seen to end
}

// TasksSince yields the tasks that differ from an older view of the same reign, lost ones first. It
// skips unchanged pages, and misses tasks that came and went between the views. It includes the tasks
// that Sharing has accepted, whose frameworks are hidden.
func (v *viewData) TasksSince(earlier *View) iter.Seq[TaskChange] {
	old := dataOf(earlier)
	return func(yield func(TaskChange) bool) {
		for _, lost := range []bool{true, false} {
			for slot := range v.tasks.since(&old.tasks) {
				is, was := v.tasks.get(slot), old.tasks.get(slot)
				same := is.shown() && was.shown() && is.framework == was.framework && is.slave == was.slave && is.text == was.text &&
					(is.latest.Terminal() || !was.latest.Terminal()) // else it was launched again
				switch {
				case lost:
					vanished := was.shown() && !same && !was.latest.Terminal()
					if vanished && old.showsTask(was) && !yield(TaskChange{Task: old.task(was), Lost: true}) {
						return
					}
				case is.shown() && (!same || is.state != was.state || is.latest != was.latest || is.uuid != was.uuid):
					if v.showsTask(is) && !yield(TaskChange{Task: v.task(is), New: !same}) {
						return
					}
				}
			}
		}
	}
}

func (v *viewData) showsTask(t *task) bool {
	if !v.hidden[t.framework] {
		return true
	}
	return v.shared != nil && v.shared(&v.frameworks.get(t.framework).info, t.id())
}

// shown reports whether views include the record. Free slots and duplicates are left out.
func (r *task) shown() bool {
	return r != nil && r.flags&(taskLive|taskDone) != 0 && !r.has(taskDuplicate)
}

// SlavesSince yields the slaves that have registered (true) or left (false) since an older view of
// the same reign. Offered is not set.
func (v *viewData) SlavesSince(earlier *View) iter.Seq2[Slave, bool] {
	old := dataOf(earlier)
	return func(yield func(Slave, bool) bool) {
		for _, n := range v.slaves.since(&old.slaves) {
			is, was := v.slaves.get(n), old.slaves.get(n)
			there, before := is.state == slaveRegistered, was.state == slaveRegistered
			switch {
			case there && !before:
				if !yield(v.slave(is), true) {
					return
				}
			case !there && (before || was.state == slaveRecovering) && is.state != slaveRecovering:
				if !yield(old.slave(was), false) {
					return
				}
			}
		}
	}
}
