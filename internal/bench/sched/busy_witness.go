package sched

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxStepWork bounds the questions to the allocator in one step.
	maxStepWork = 200_000
	// maxBusyTicks bounds the ticks in a row after which the master has work left at once.
	maxBusyTicks = 2000
)

// A dayWitness sees the steps of one leader.
type dayWitness struct {
	*dayRun
	core      *mastercore.Core
	stepAt    time.Time
	stepBegan time.Duration // by the run's clock
	busyTicks int
	indexes   map[offer.SlaveID]int
}

func (r *dayRun) newWitness(_ time.Time, core *mastercore.Core) sim.Witness {
	return &dayWitness{dayRun: r, core: core, indexes: map[offer.SlaveID]int{}}
}

func (w *dayWitness) Event(now time.Time, ev mastercore.Event, _ []mastercore.Effect) mastercore.Event {
	if _, isTick := ev.(mastercore.Tick); isTick {
		w.busyTicks++
	}
	w.stepAt = now
	w.questions = 0
	if w.clock != nil {
		w.stepBegan = w.clock()
	}
	return ev
}

func (*dayWitness) Settled() {}

func (w *dayWitness) Effects(effects []mastercore.Effect) {
	w.checkStep()
	for _, e := range effects {
		switch e := e.(type) {
		case mastercore.Note:
			if e.Event == "task preempted" {
				w.preempted[e.Task] = true
				w.slaveState[w.indexOf(e.Slave)].claimed = w.now()
			}
		case mastercore.Send:
			if m, ok := e.Message.(*message.DemandStatuses); ok {
				w.notePlans(m.Statuses)
			}
		}
	}
}

func (w *dayWitness) checkStep() {
	if w.clock != nil {
		took := w.clock() - w.stepBegan
		w.LongestStep = max(w.LongestStep, took)
		w.MasterTime += took
	}
	w.StepWork = max(w.StepWork, w.questions)
	if w.questions > maxStepWork {
		w.breaks("step", "one step asks the allocator %d questions", w.questions)
	}

	w.longestPass = max(w.longestPass, w.busyTicks)
	if due := w.core.Deadline(); due.IsZero() || due.After(w.stepAt) {
		w.busyTicks = 0
	}
	if w.busyTicks == maxBusyTicks {
		w.breaks("pass", "the master has not come to rest in %d ticks", maxBusyTicks)
		w.world.After(0, func() { w.world.KillLeader(w.length) }) // or the day would never end
	}
}

func (w *dayWitness) notePlans(statuses []offer.DemandStatus) {
	for _, st := range statuses {
		p := &w.progress[numberIn(string(st.ID))]
		p.status = st.Message
		p.planned = nil
		for _, id := range st.Slaves {
			p.planned = append(p.planned, w.indexOf(id))
		}

		showsAll := len(st.Slaves) < offer.MaxStatusItems
		if p.promise == nil && st.State == offer.DemandPlanned && !st.Start.IsZero() && showsAll {
			p.promise = &promise{made: w.now(), start: w.now() + st.Start.Sub(w.stepAt)}
		}
		if p.promise != nil {
			p.promise.slaves = slices.Compact(append(p.promise.slaves, p.planned...))
		}
	}
}

func (w *dayWitness) indexOf(id offer.SlaveID) int {
	if _, known := w.indexes[id]; !known {
		s, _ := w.core.Look().Slave(id)
		w.indexes[id] = numberIn(s.Hostname) - 1
	}
	return w.indexes[id]
}

// numberIn returns the first number in a name such as s12 or j12-3#1.
func numberIn(name string) int {
	n, _ := strconv.Atoi(name[1:strings.IndexAny(name+"#", "-#")]) // this package and the simulator make the names
	return n
}

// A countingAllocator counts the questions that searches ask for each slave, task and role. The count
// depends neither on the machine nor on the planner's own account of its work.
type countingAllocator struct {
	*allocator.Hierarchical
	questions *int
}

func (r *dayRun) newAllocator(cfg allocator.Config) allocator.Allocator {
	return countingAllocator{allocator.New(cfg), &r.questions}
}

func (a countingAllocator) Free(id offer.SlaveID) resource.Resources {
	*a.questions++
	return a.Hierarchical.Free(id)
}

func (a countingAllocator) DominantShare(q resource.Quantities) float64 {
	*a.questions++
	return a.Hierarchical.DominantShare(q)
}

func (a countingAllocator) Usage(role string) allocator.Usage {
	*a.questions++
	return a.Hierarchical.Usage(role)
}
