package queue

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/internal/unserved"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
)

// The list is Config.Schedules. A new leader stores its periodics with the mark Listed, and removes the
// marked ones that it lacks. A leader without a list leaves them alone, and reports them as leftovers.

// unlistedPrefix + name holds an unlisted.
const unlistedPrefix = Prefix + "unlisted/"

// An unlisted is the state of a periodic that has left the list. It is kept for KeepFor, because leaders
// of two builds may alternate, and a pause must outlast that.
type unlisted struct {
	Removed  int64
	Last     int64
	Run      string
	RunSeq   uint64
	Unserved unserved.Spans
	Status   job.PeriodicStatus
}

// Leftovers is the effect that names the marked periodics under a leader without a list, whenever they
// change.
type Leftovers struct{ Names []string }

func (Leftovers) effect() {}

// WithDefaultName returns a periodic with the name that it is stored under.
func WithDefaultName(p job.Periodic) job.Periodic {
	p.Name = cmp.Or(p.Name, p.Task.Task.Name)
	return p
}

// ValidateListed checks one entry of Config.Schedules, so that no leader fails to store it.
func ValidateListed(def *job.Periodic, cfg *core.Config, crontab func(text, zone string) (Calendar, error)) error {
	if err := validatePeriodic(def, cfg, new(sparse.Encoder)); err != nil {
		return err
	}
	s := schedules{cfg: &Config{Crontab: crontab}}
	p, err := s.newPeriodic(def, nil, FromProgram)
	if err != nil {
		return err
	}
	if p.calendar.Next(time.Unix(0, 0).UTC()).IsZero() {
		return p.neverDue()
	}
	return nil
}

// applyList makes the stored periodics follow the list. It is part of the first step.
func (q *Queue) applyList() {
	s := &q.schedules
	if q.cfg.Schedules == nil {
		return
	}
	for i := range q.cfg.Schedules {
		s.listed[q.cfg.Schedules[i].Name] = true
	}

	for i := range q.cfg.Schedules {
		if err := q.storeListed(&q.cfg.Schedules[i]); err != nil {
			q.effect(Warn{fmt.Sprintf("cannot store an entry of Config.Schedules: %v", err)})
		}
	}
	for _, p := range s.byName.Values() {
		if p.Listed && !s.listed[p.Name] {
			q.makeLastRuns(p)
			s.unlist(p)
		}
	}
}

// storeListed is schedules.set for an entry of the list. Other periodics cannot take its room.
func (q *Queue) storeListed(def *job.Periodic) error {
	s := &q.schedules
	p, err := s.newPeriodic(def, nil, FromProgram)
	if err != nil {
		return err
	}
	p.Listed = true

	old, exists := s.byName.Get(p.Name)
	if exists && !old.hasTimesOf(def) {
		q.makeLastRuns(old)
	}
	if u, returns := s.unlisted.Get(p.Name); returns && !exists {
		p.Last, p.Unserved = u.Last, u.Unserved
		p.Run, p.RunSeq = u.Run, u.RunSeq
		p.Status = u.Status
	}
	twin := s.twinOf(p)
	s.succeed(p, old, twin)

	s.store(p, twin)
	return nil
}

// makeLastRuns makes the jobs that fell due during the takeover, before a periodic goes or gets other
// times. It gives up on those that would have to wait.
func (q *Queue) makeLastRuns(p *periodic) {
	if p.Status.Paused || p.Owner != nil {
		return
	}
	isDue := func() bool { return p.due != 0 && p.due <= q.now && !p.revisiting() }
	mayRun := func() bool { return q.mayAddRuns() && !q.isCrowded(p) && q.schedules.openRun(p) == nil }
	for isDue() && mayRun() {
		q.makeWay(p) // without an open run, it only skips the times that a later run would replace
		q.firePeriodic(p)
	}
}

func (s *schedules) unlist(p *periodic) {
	u := &unlisted{Removed: s.now, Last: p.Last, Run: p.Run, RunSeq: p.RunSeq, Unserved: p.Unserved, Status: p.Status}
	s.unlisted.Set(p.Name, u)
	s.journal.writeSetting(unlistedPrefix+p.Name, sparse.Encode(u))
	s.remove(p.Name)
}

func (s *schedules) loadUnlisted(name string, value []byte) error {
	u := new(unlisted)
	s.unlisted.Set(name, u)
	return json.Unmarshal(value, u)
}

func (s *schedules) forgetUnlisted(name string) {
	if _, existed := s.unlisted.Delete(name); existed {
		s.journal.writeSetting(unlistedPrefix+name, nil)
	}
}

func (q *Queue) expireUnlisted() {
	var expired []string
	for name, u := range q.schedules.unlisted.Scan {
		if q.dateAgo(u.Removed, q.cfg.KeepFor) {
			expired = append(expired, name)
		}
	}
	for _, name := range expired {
		q.schedules.forgetUnlisted(name)
	}
}

func (s *schedules) leftovers() (e Leftovers) {
	for name, p := range s.byName.Scan {
		if p.Listed && !s.listed[name] {
			e.Names = append(e.Names, name)
		}
	}
	return e
}

func listedError(name string) error {
	return invalid("periodic %q: is in the program's launcher.Config.Schedules (allowed: pausing it, or a deploy that changes that list)", name)
}
