package mastercore

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// problems holds the problems that a View cannot derive. No decision depends on them.
type problems struct {
	standing btree.Map[string, offer.Problem] // by code and subject
	events   ProblemEvents
}

// ProblemEvents are problems that clear themselves after offer.ProblemEventTime, oldest first. A
// value is never modified, so it may be shared.
type ProblemEvents []offer.Problem

// With adds an event, which replaces one with the same code and subject. It keeps the newest
// offer.MaxProblems.
func (e ProblemEvents) With(now time.Time, p offer.Problem) ProblemEvents {
	p.Since = now
	e = append(slices.DeleteFunc(slices.Clone(e.At(now)), sameProblem(p)), p)
	return e[max(len(e)-offer.MaxProblems, 0):]
}

// At returns the events that have not expired.
func (e ProblemEvents) At(now time.Time) ProblemEvents {
	for len(e) > 0 && now.Sub(e[0].Since) >= offer.ProblemEventTime {
		e = e[1:]
	}
	return e
}

func sameProblem(p offer.Problem) func(offer.Problem) bool {
	return func(q offer.Problem) bool { return p.Code == q.Code && p.Kind == q.Kind && p.Subject == q.Subject }
}

func (c *Core) reportEvent(p offer.Problem) { c.problems.events = c.problems.events.With(c.now, p) }

// setProblem lists a problem until clearProblem. A repeat changes its texts and keeps its start.
func (c *Core) setProblem(p offer.Problem) {
	key := p.Code + " " + p.Subject
	old, _ := c.problems.standing.Get(key)
	p.Since = cmp.Or(old.Since, p.Since, c.now)
	c.problems.standing.Set(key, p)
}

func (c *Core) clearProblem(code, subject string) { c.problems.standing.Delete(code + " " + subject) }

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
func (v *View) Problems() (out []Problem) {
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
	all.slaveProblems(add)
	all.planProblems(add)
	all.frameworkProblems(addFrom)
	all.workProblems(addFrom)
	for _, p := range append(v.standingProblems.Values(), v.problemEvents.At(v.at)...) {
		add(p)
	}
	return out
}

func (v *View) slaveProblems(add func(offer.Problem)) {
	lastLoss := v.timeOf(1)
	for n := uint32(1); n <= v.maxSlave; n++ {
		s := v.slaves.get(n)
		if s == nil {
			continue
		}
		if at := v.timeOf(s.silentSince); at.After(lastLoss) {
			lastLoss = at
		}
		switch {
		case s.state == slaveUnreachable:
			add(offer.Problem{Code: "slave-unreachable", Severity: offer.SeverityWarning, Kind: "slave", Subject: string(s.info.ID), Since: s.since,
				Message: "is unreachable", Advice: "Check its host and network. If it will not return, run: meros gone " + string(s.info.ID)})
		case s.silent:
			text := "is " + string(s.viewState())
			if s.connected() {
				text = "does not answer pings"
			}
			add(offer.Problem{Code: "slave-silent", Severity: offer.SeverityWarning, Kind: "slave", Subject: string(s.info.ID), Since: v.timeOf(s.silentSince),
				Message: text, Advice: "Unless it is restarting, check its process and its link to the leader."})
		}
		if s.state == slaveRegistered {
			for _, p := range s.problems {
				add(p)
			}
		}
	}
	if v.counts.admitted == v.counts.silent {
		add(offer.Problem{Code: "no-slaves", Severity: offer.SeverityCritical, Kind: "cluster", Since: lastLoss,
			Message: "can start no task: no slave is connected and answers", Advice: "Start a slave, or check the network between the slaves and the leader."})
	}
	if v.brake {
		add(offer.Problem{Code: "unreachable-held", Severity: offer.SeverityCritical, Kind: "cluster", Since: lastLoss,
			Message: "has so many silent slaves that the leader has stopped marking them unreachable", Advice: "Check the leader's network."})
	}
}

func (v *View) frameworkProblems(add func(*offer.Framework, offer.Problem)) {
	for n := uint32(1); n <= v.maxFramework; n++ {
		switch f := v.frameworks.get(n); {
		case f == nil || f.state != frameworkLive:
		case f.conn == 0:
			add(nil, offer.Problem{Code: "framework-disconnected", Severity: offer.SeverityWarning, Kind: "framework", Subject: string(f.info.ID),
				Since: v.timeOf(max(f.awaySince, 1)), Message: "is disconnected", Advice: "Restart its scheduler before its failover timeout ends its tasks."})
		default:
			for _, p := range f.problems {
				add(&f.info, p)
			}
		}
	}
}
