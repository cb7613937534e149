package mastercore

import "iter"

// A TaskChange is a task that is not as an older view has it.
type TaskChange struct {
	Task      // as it is; a lost one as it was
	New  bool // the older view does not have it
	Lost bool // this view does not have it, and nobody has told its end
}

// TasksSince compares tasks with an older view of the same reign: those that are lost come first. A look at what has not changed costs nothing, and what
// came and went between the two is not seen.
func (v *View) TasksSince(old *View) iter.Seq[TaskChange] {
	return func(yield func(TaskChange) bool) {
		for _, lost := range []bool{true, false} {
			for slot := range v.tasks.since(&old.tasks) {
				is, was := v.tasks.get(slot), old.tasks.get(slot)
				same := is.shown() && was.shown() && is.framework == was.framework && is.slave == was.slave && is.text == was.text &&
					(is.latest.Terminal() || !was.latest.Terminal()) // else it was launched again
				switch {
				case lost:
					if was.shown() && !old.hidden[was.framework] && !same && !was.latest.Terminal() && !yield(TaskChange{Task: old.task(was), Lost: true}) {
						return
					}
				case is.shown() && !v.hidden[is.framework] && (!same || is.state != was.state || is.latest != was.latest || is.uuid != was.uuid):
					if !yield(TaskChange{Task: v.task(is), New: !same}) {
						return
					}
				}
			}
		}
	}
}

// shown leaves out tasks that were never more than a record, and those of which there is a second one.
func (r *task) shown() bool {
	return r != nil && r.flags&(taskLive|taskDone) != 0 && !r.has(taskShadow)
}

// SlavesSince compares slaves with an older view of the same reign: those that have registered come with true, and those that have left with false.
// What is offered of them is left out.
func (v *View) SlavesSince(old *View) iter.Seq2[Slave, bool] {
	return func(yield func(Slave, bool) bool) {
		for n := range v.slaves.since(&old.slaves) {
			is, was := v.slaves.get(n), old.slaves.get(n)
			there, before := is.state == slaveRegistered, was != nil && was.state == slaveRegistered
			switch {
			case there && !before:
				if !yield(v.slave(is), true) {
					return
				}
			case !there && (before || was != nil && was.state == slaveRecovering) && is.state != slaveRecovering:
				if !yield(old.slave(was), false) {
					return
				}
			}
		}
	}
}
