package mastercore

import (
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func sameProblem(p offer.Problem) func(offer.Problem) bool {
	return func(q offer.Problem) bool { return p.Code == q.Code && p.Kind == q.Kind && p.Subject == q.Subject }
}

// setSlaveProblems replaces the problems that a slave reports. It can speak only of itself.
func (c *Core) setSlaveProblems(s *slave, list []offer.Problem) {
	list = message.ClipProblems(list)
	for i := range list {
		list[i].Kind, list[i].Subject = "slave", string(s.info.ID)
	}
	s.problems = c.completeProblems(list, s.problems)
}

const maxProblemCode = 64

// completeProblems fills in the defaults of a peer's list, which replaces old.
func (c *Core) completeProblems(list, old []offer.Problem) []offer.Problem {
	for i := range list {
		p := &list[i]
		if p.Code == "" || len(p.Code) > maxProblemCode || strings.Trim(p.Code, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			p.Code = "other"
		}
		if p.Severity != offer.SeverityCritical && p.Severity != offer.SeverityInfo {
			p.Severity = offer.SeverityWarning
		}
		if p.Since.IsZero() {
			p.Since = c.now
			if j := slices.IndexFunc(old, sameProblem(*p)); j >= 0 {
				p.Since = old[j].Since
			}
		}
	}
	return list
}

// A Problem is one entry in the list of problems.
type Problem struct {
	offer.Problem
	Framework *offer.Framework // that reports it, or is or owns its subject; else nil
	Name      string           // of a subject that is an ID: a slave's host, or a framework's name
}

// Problems returns all problems that the leader knows of, those of hidden frameworks included.
func (v *viewData) Problems() (out []Problem) {
	all := *v
	all.hidden = nil
	addFrom := func(reporter *offer.Framework, p offer.Problem) {
		e := Problem{Problem: p, Framework: reporter}
		if s := v.findSlave(offer.SlaveID(p.Subject)); s != nil && p.Kind == "slave" {
			e.Name = s.info.Hostname
		}
		if f := all.find(offer.FrameworkID(p.Subject)); f != nil && p.Kind == "framework" && (reporter == nil || reporter.ID == f.info.ID) {
			e.Framework, e.Name = &f.info, f.info.Name
		}
		out = append(out, e)
	}
	add := func(p offer.Problem) { addFrom(nil, p) }
	all.holdProblem(add)
	all.slaveProblems(add)
	all.planProblems(add)
	all.guaranteeProblems(add)
	all.guaranteeSumProblem(add)
	all.limitProblems(add)
	all.expiryProblems(add)
	all.frameworkProblems(addFrom)
	all.workProblems(addFrom)
	all.serviceWaitProblems(addFrom)
	all.portProblems(addFrom)
	return out
}

// returnAllowance is how long slaves and frameworks may take to find a new leader.
const returnAllowance = 10 * time.Second

// unlessReturning makes a notice of a problem with nodes that a new leader still expects, so that a
// rolling restart of the masters raises no alarm.
func (v *viewData) unlessReturning(expected bool, severity offer.Severity) offer.Severity {
	if expected && v.at.Sub(v.base) < returnAllowance {
		return offer.SeverityInfo
	}
	return severity
}

func (v *viewData) slaveProblems(add func(offer.Problem)) {
	lastLoss, anyFit := v.leaderSince(), false
	lastReport := lastLoss
	for _, s := range v.slaves.all() {
		if at := v.timeOf(s.silentSince); at.After(lastLoss) {
			lastLoss = at
		}
		switch {
		case s.takenDown() && !s.replaced && (s.silent || s.state == slaveUnreachable):
			add(v.takenDownProblem(s))
		case s.state == slaveUnreachable:
			add(unreachableProblem(s))
		case s.silent:
			text, severity := "is "+string(s.viewState()), s.silenceSeverity(v.at.Sub(v.timeOf(s.silentSince)))
			if s.connected() {
				text = "does not answer pings"
			}
			severity = v.unlessReturning(s.state == slaveRecovering, severity)
			add(offer.Problem{Code: "slave-silent", Severity: severity, Kind: "slave", Subject: string(s.info.ID), Since: v.timeOf(s.silentSince),
				Message: text, Advice: "Unless it is restarting, check its process and its link to the leader."})
		case s.connected() && s.backlogged():
			v.backlogProblem(s, add)
		}
		if s.state == slaveRegistered {
			if s.drained && s.drain != nil && s.drain.MarkGone {
				add(notRemovedProblem(s, v.timeOf(max(s.suspendedAt, 1))))
			}
			anyFit = anyFit || !s.silent && !s.unfit()
			for _, p := range s.problems {
				add(p)
				if p.Since.After(lastReport) {
					lastReport = p.Since
				}
			}
		}
	}
	if v.counts.admitted == v.counts.silent {
		severity := v.unlessReturning(v.counts.recovering > 0, offer.SeverityCritical)
		add(offer.Problem{Code: "no-slaves", Severity: severity, Kind: "cluster", Since: lastLoss,
			Message: "can start no task: no slave is connected and answers", Advice: "Start a slave, or check the network between the slaves and the leader."})
	} else if !anyFit {
		add(offer.Problem{Code: "no-slaves", Severity: offer.SeverityCritical, Kind: "cluster", Since: lastReport,
			Message: "can start no task: every slave that answers fails its self-check", Advice: "Repair the slaves; their own problems say how."})
	}
	if v.brake {
		add(offer.Problem{Code: "unreachable-held", Severity: offer.SeverityCritical, Kind: "cluster", Since: lastLoss,
			Message: "has so many silent slaves that the leader has stopped marking them unreachable", Advice: "Check the leader's network."})
	}
}

func (v *viewData) frameworkProblems(add func(*offer.Framework, offer.Problem)) {
	for _, f := range v.frameworks.all() {
		switch {
		case f.state != frameworkLive:
		case f.conn == 0:
			severity := v.unlessReturning(f.awaySince == 0, f.absenceSeverity())
			add(nil, offer.Problem{Code: "framework-disconnected", Severity: severity, Kind: "framework", Subject: string(f.info.ID),
				Since: v.timeOf(max(f.awaySince, 1)), Message: "is disconnected", Advice: v.absenceAdvice(f)})
		case f.probe.silentSince != 0:
			v.silenceProblems(f, add)
		default:
			for _, p := range f.problems {
				add(&f.info, p)
			}
		}
	}
}
