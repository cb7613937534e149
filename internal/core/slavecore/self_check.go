package slavecore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	// stalledAfter and hungAfter are the ages of a write in flight that make the slave
	// message.Stalled and message.Hung.
	stalledAfter, hungAfter = 5 * time.Second, 30 * time.Second
	// A stall that begins within stallMemory of the last one counts as a repeat.
	stallMemory = 5 * time.Minute
	// recoveryTime is how long a symptom must be absent before it clears.
	recoveryTime = 30 * time.Second
	// slowWrites is how many slow writes in a row degrade the slave. One happens on any busy disk.
	slowWrites = 3
)

// Checked has the slave's measurements of itself. The shell sends it every second.
type Checked struct {
	Free             uint64        // bytes on the work directory's disk, after making room
	MinFree, LowFree uint64        // with less the slave is unfit, or degraded
	Writing          time.Duration // the age of the oldest write in flight
	SlowWrites       int           // how many probes in a row have taken over a second
	WriteError       string        // of the last probe; empty if it succeeded
	LaunchError      string        // of the last trial launch; empty if it succeeded
}

// SetProblem reports a problem of the slave to the masters, in place of any with the same code.
// Without a Message it clears that one.
type SetProblem struct {
	Problem offer.Problem
	Event   bool // it clears itself after message.ProblemEventTime
}

func (Checked) event()    {}
func (SetProblem) event() {}

// selfCheck is what the slave reports of itself. None of it is stored, so it needs no disk.
type selfCheck struct {
	condition message.Condition // the worst of the findings
	findings  []finding
	busyPorts []uint16
	changed   bool // a finding has come or gone since the last Pong

	lastStall    time.Time
	stallRepeats bool
}

type finding struct {
	offer.Problem
	condition message.Condition
	until     time.Time // zero: until it is cleared
}

func (s *selfCheck) index(code string) int {
	return slices.IndexFunc(s.findings, func(f finding) bool { return f.Code == code })
}

// checked turns measurements into findings.
func (c *Core) checked(ev Checked) {
	s := &c.self
	observe := func(bad bool, condition message.Condition, p offer.Problem) {
		if bad {
			c.addFinding(finding{p, condition, c.now.Add(recoveryTime)})
		}
	}
	below := func(limit uint64, p offer.Problem) bool {
		return ev.Free < limit || ev.Free < 2*limit && s.index(p.Code) >= 0
	}
	full := offer.Problem{Code: "slave-disk-full", Message: fmt.Sprintf("has %d MiB of usable disk space, and gets no new work", ev.Free>>20),
		Advice: fmt.Sprintf("Free %d MiB on the disk of its work directory, and check that it has inodes left.", 2*ev.MinFree>>20+1)}
	observe(below(ev.MinFree, full), message.Unfit, full)
	low := offer.Problem{Code: "slave-disk-low", Message: "is short of disk space, and is chosen last",
		Advice: fmt.Sprintf("Free %d MiB on the disk of its work directory.", 2*ev.LowFree>>20+1)}
	if s.index(full.Code) >= 0 {
		c.removeFinding(low.Code) // the worse finding stands for both
	} else {
		observe(below(ev.LowFree, low), message.Degraded, low)
	}
	const checkDisk = "Check the disk of its work directory, and the kernel's log."
	observe(ev.SlowWrites >= slowWrites, message.Degraded, offer.Problem{Code: "slave-disk-slow",
		Message: "takes over a second for a write, and is chosen last", Advice: checkDisk})
	observe(ev.WriteError != "", message.Unfit, offer.Problem{Code: "slave-disk-error",
		Message: "cannot write to its disk, and gets no new work: " + ev.WriteError, Advice: checkDisk})
	observe(ev.LaunchError != "", message.Unfit, offer.Problem{Code: "slave-cannot-launch",
		Message: "failed a trial launch, and gets no new work: " + ev.LaunchError, Advice: "Repair the host. The slave repeats the trial by itself."})

	// A finding outlasts its symptom, and must not go on asking for a repair that has been made.
	recovered := func(good bool, code, text string) {
		if i := s.index(code); good && i >= 0 {
			s.findings[i].Message = fmt.Sprintf("%s, and returns to normal once that has lasted %v", text, recoveryTime)
			s.findings[i].Advice = "Wait. If it recurs, look for the cause in the slave's log."
		}
	}
	recovered(!below(ev.MinFree, full), full.Code, "has disk space again")
	recovered(!below(ev.LowFree, low), low.Code, "has enough disk space again")
	recovered(ev.SlowWrites == 0, "slave-disk-slow", "writes promptly again")
	recovered(ev.WriteError == "", "slave-disk-error", "can write to its disk again")
	recovered(ev.LaunchError == "", "slave-cannot-launch", "can launch tasks again")

	stall := offer.Problem{Code: "slave-disk-stalled", Advice: checkDisk}
	switch wasStalled := s.condition >= message.Stalled; {
	case ev.Writing >= stalledAfter:
		if !wasStalled {
			s.stallRepeats = !c.passed(s.lastStall, stallMemory)
		}
		s.lastStall = c.now
		stall.Message = fmt.Sprintf("has waited %v for a write to its disk, and gets no new work", ev.Writing.Truncate(time.Second))
		observe(true, message.Stalled, stall)
		observe(ev.Writing >= hungAfter, message.Hung, stall)
	case wasStalled && s.stallRepeats:
		stall.Message = "has a disk that stalls repeatedly, and gets no new work"
		observe(true, message.Unfit, stall)
	case wasStalled:
		c.removeFinding(stall.Code)
	}
	c.reportFindings()
}

func (c *Core) setProblem(ev SetProblem) {
	switch {
	case ev.Problem.Message == "":
		c.removeFinding(ev.Problem.Code)
	case ev.Event:
		c.addFinding(finding{Problem: ev.Problem, until: c.now.Add(message.ProblemEventTime)})
	default:
		c.addFinding(finding{Problem: ev.Problem})
	}
	c.reportFindings()
}

func (c *Core) addFinding(f finding) {
	s := &c.self
	if i := s.index(f.Code); i >= 0 {
		s.findings[i] = f
		return
	}
	s.findings, s.changed = append(s.findings, f), true
	c.note("problem found", "", "", offer.ReasonNone, f.Code+": the slave "+f.Message)
}

func (c *Core) removeFinding(code string) {
	s := &c.self
	if i := s.index(code); i >= 0 {
		s.findings, s.changed = slices.Delete(s.findings, i, i+1), true
		c.note("problem cleared", "", "", offer.ReasonNone, code)
	}
}

// reportFindings expires findings, and tells the master of a change without waiting for its ping. A
// new text alone waits: frequent Pongs would hide that the slave does not hear the master.
func (c *Core) reportFindings() {
	s := &c.self
	was := s.condition
	s.condition = message.Fit
	if c.nodeStop != nil || c.leaving() {
		s.condition = message.Unfit
	}
	for _, f := range slices.Clone(s.findings) {
		if f.until.IsZero() || c.now.Before(f.until) {
			s.condition = max(s.condition, f.condition)
		} else {
			c.removeFinding(f.Code)
		}
	}
	if c.registration.registered && (s.changed || s.condition != was) {
		c.pong()
	}
	if s.condition > was {
		c.releaseHeld()
	}
	if s.condition > was && s.condition == message.Hung { // they are about to be replaced
		c.dropLaunches(offer.ReasonDiskFailed, "the launch expired: the slave's disk hung for "+hungAfter.String())
		c.heldExpired = slices.ContainsFunc(c.held, func(env *message.Envelope) bool {
			_, is := env.Message.(*message.Launch)
			return is
		})
	}
}

func (c *Core) pong() {
	m := &message.Pong{Condition: c.self.condition, BusyPorts: c.self.busyPorts, Lending: c.lendingReport()}
	for _, f := range c.self.findings {
		m.Problems = append(m.Problems, f.Problem)
	}
	m.Problems, c.self.changed = message.ClipProblems(m.Problems), false
	c.send(m)
}

// lostToSlave reports whether the slave, and not the task, is to blame for an end with this reason.
func (c *Core) lostToSlave(reason offer.Reason) bool {
	return reason == offer.ReasonDiskFailed || reason == offer.ReasonContainerLaunchFailed && c.self.condition >= message.Unfit
}
