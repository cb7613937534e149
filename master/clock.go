package master

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

const (
	leaderClockKind = "leader-clock" // one item with an empty key, a clockRecord

	clockInterval = time.Second
	// longAbsence is more time than passes between two records of a cluster that has a leader.
	longAbsence = 2 * time.Hour
	maxAbsences = 16
)

// A clockRecord is what a leader leaves to the next one, beside the running time. It is a stored format.
type clockRecord struct {
	Time  time.Time `json:"time"`
	Reign uint64    `json:"reign"`
	// Authority is the version of the CA's item. Another one means that a leader may have changed it who
	// forgets revocations by the date alone.
	Authority uint64    `json:"authority,omitempty"`
	Absences  []absence `json:"absences,omitempty"` // whose grace lasts
}

// An absence is a time in which all masters were off.
type absence struct {
	Began      time.Time     `json:"began"`          // the last stored time before it
	GraceUntil time.Duration `json:"grace_until_ns"` // in running time
}

// A leaderClock keeps the cluster's running time during one epoch. It is safe for concurrent use.
type leaderClock struct {
	m *Master

	mu      sync.Mutex
	running runclock.Clock
	record  clockRecord
	unsaved bool
}

// newLeaderClock continues from the items that the last leader has left.
func newLeaderClock(m *Master, table *registry.Items, reign uint64, now time.Time) *leaderClock {
	c := &leaderClock{m: m, unsaved: true}
	if it, ok := table.Get(mastercore.RunningTimeKind, ""); ok {
		c.running = runclock.Load(it.Value)
	}
	c.running.Observe(now)
	c.record = clockRecord{Time: now.UTC(), Reign: reign}
	wasOff := !m.sawLeader.Swap(true)
	var last clockRecord
	if items.Get(table, leaderClockKind, "", &last) == nil {
		return c
	}
	gap := now.Sub(last.Time)
	restored := reign-last.Reign >= registry.SkippedReigns
	if !restored && last.Authority == authorityVersion(table) {
		c.record.Absences = last.Absences
		if wasOff || gap > longAbsence {
			c.addAbsence(last.Time)
		}
	}
	c.reportGap(gap)
	return c
}

func authorityVersion(table *registry.Items) uint64 {
	if it, ok := table.Get(items.AuthorityKind, ""); ok {
		return it.Version
	}
	return 0
}

func (c *leaderClock) reportGap(gap time.Duration) {
	p := offer.Problem{Kind: "master", Message: "began to lead with a clock that is " + runclock.Describe(gap) + ", compared with the last stored time"}
	switch {
	case gap < -runclock.Tolerance:
		p.Code = "clock-behind"
		p.Advice = "Correct its clock, unless the earlier one was wrong."
	case gap > longAbsence:
		p.Code = "clock-gap"
		p.Severity = offer.SeverityInfo
		p.Advice = "Correct its clock, unless the cluster was off for that long or was restored."
	default:
		return
	}
	c.m.log.Warn("this master " + p.Message)
	c.m.reportEvent(p)
}

// addAbsence begins a grace. In a full list it replaces the newest, since the oldest covers the most.
func (c *leaderClock) addAbsence(began time.Time) {
	kept := c.record.Absences[:min(len(c.record.Absences), maxAbsences-1)]
	c.record.Absences = append(kept, absence{began, c.running.Running + credentials.RenewalGrace})
}

// observe reads the clock. The caller holds c.mu.
func (c *leaderClock) observe() {
	now := time.Now()
	step := c.running.Observe(now)
	if step.Abs() > runclock.Tolerance {
		c.unsaved = true
		c.m.log.Warn("the clock has stepped", "by", step)
		c.m.reportEvent(offer.Problem{Code: "clock-stepped", Kind: "master", Message: "has a clock that stepped, and is now " + runclock.Describe(step),
			Advice: "Check its time service, unless the clock was corrected or the host was suspended."})
	}
	if step > longAbsence { // the host was suspended, or had started with the date of its shutdown
		c.addAbsence(c.record.Time)
	}
	c.record.Time = now.UTC()
	c.record.Absences = slices.DeleteFunc(c.record.Absences, func(a absence) bool { return a.GraceUntil <= c.running.Running })
}

// cutoff returns the date before which a record has reached an age.
func (c *leaderClock) cutoff(age time.Duration) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observe()
	return c.running.Cutoff(age)
}

// inGrace reports whether a certificate with this expiry was valid when a recent absence began.
func (c *leaderClock) inGrace(expires time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observe()
	if c.running.RanAfter(expires) > credentials.RenewalGrace { // the stored time came from a clock that was behind
		return false
	}
	return slices.ContainsFunc(c.record.Absences, func(a absence) bool { return !expires.Before(a.Began) })
}

func (c *leaderClock) lead(ctx context.Context, term *duty.Term) {
	term.Go(func() { c.run(ctx, term) })
}

// run stores the record whenever that is due, until ctx ends with the epoch.
func (c *leaderClock) run(ctx context.Context, term *duty.Term) {
	tick := time.NewTicker(clockInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		c.saveIfDue(ctx, term)
	}
}

// saveIfDue leaves a failure to the next call. Until all masters are upgraded, the log may take no items.
func (c *leaderClock) saveIfDue(ctx context.Context, term *duty.Term) {
	changes := c.dueChanges()
	if changes != nil && term.Commit(ctx, &registry.ChangeItems{Changes: changes}) != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unsaved = true
	}
}

func (c *leaderClock) dueChanges() []registry.ItemChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observe()
	authority := authorityVersion(c.m.items.Current())
	if !c.unsaved && !c.running.SaveDue() && authority == c.record.Authority {
		return nil
	}
	c.unsaved = false
	c.record.Authority = authority
	c.running.Saved()
	return []registry.ItemChange{
		{Kind: mastercore.RunningTimeKind, Version: registry.AnyVersion, Value: c.running.Encode()},
		items.Put(leaderClockKind, "", registry.AnyVersion, c.record),
	}
}

// skewOf returns how far a peer's clock is ahead at least, from a date that it read between two local
// ones.
func skewOf(theirs, asked, answered time.Time) time.Duration {
	if theirs.IsZero() {
		return 0
	}
	return max(theirs.Sub(answered), 0) + min(theirs.Sub(asked), 0)
}

// skewProblems lists the masters whose clocks differ from the leader's.
func skewProblems(peers []peerReport) (list []mastercore.Problem) {
	for _, r := range peers {
		if r.skew.Abs() > runclock.Tolerance {
			list = append(list, mastercore.Problem{Problem: offer.Problem{Code: "clock-skew", Kind: "master", Subject: r.Address,
				Message: "has a clock that is " + runclock.Describe(r.skew) + ", compared with the leader's",
				Advice:  "Synchronize the clocks of both hosts."}})
		}
	}
	return list
}

// withDate adds the date to a ping, for the slave to compare with its own.
func withDate(msg message.Message) message.Message {
	ping, ok := msg.(*message.Ping)
	if !ok {
		return msg
	}
	out := *ping
	out.Time = time.Now()
	return &out
}
