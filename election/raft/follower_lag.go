package raft

import (
	"fmt"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/offer"
)

// maxLag is how long a voter may take to store the leader's entries before that is a problem.
const maxLag = 5 * time.Second

// returnLag is how long the lag of a follower that has just returned is only a notice. The library
// backs off for up to 10.24 s before it sends entries to a follower that has failed.
const returnLag = maxLag + 10*time.Second

// A followerLag measures how long each follower takes to reach the point where the leader's log
// ended. It holds only the latest term, and its zero value is ready for use.
type followerLag struct {
	mu   sync.Mutex
	term uint64
	laps map[hraft.ServerID]lap
}

// A lap ends when a follower has stored the entry goal. The next one begins at once.
type lap struct {
	stored, goal uint64
	absent       bool // its next answer begins a lap
	returned     bool // it is the first lap after an absence
	excused      bool // a return has excused its lag, and it has not finished a lap since
	began        time.Time
	previous     time.Duration // how long the last one took
	lateSince    time.Time     // the start of the first of the latest late laps; zero if the last was in time
}

// record notes a follower's answer. Stored is zero if the answer says nothing about its log.
func (f *followerLag) record(id hraft.ServerID, term, stored, leaderLast uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.enter(term) {
		return
	}
	l, known := f.laps[id]
	if !known || l.absent {
		l = lap{stored: l.stored, goal: leaderLast, began: time.Now(), returned: l.absent && !l.excused, excused: l.excused}
	}
	l.stored = max(l.stored, stored)
	if l.stored >= l.goal {
		next := lap{stored: l.stored, goal: leaderLast, began: time.Now()}
		if took := time.Since(l.began); took > l.allowance() && l.stored < leaderLast {
			next.previous, next.lateSince = took, l.since()
		}
		l = next
	}
	f.laps[id] = l
}

// forget ends the lap of a follower that does not answer, so that its absence does not count as lag.
func (f *followerLag) forget(id hraft.ServerID, term uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.enter(term) {
		return
	}

	l := f.laps[id]
	usedExcuse := l.returned && time.Since(l.began) > maxLag
	f.laps[id] = lap{stored: l.stored, absent: true, excused: l.excused || usedExcuse}
}

// enter moves on to a later term, and reports whether term is the latest. The caller holds the mutex.
func (f *followerLag) enter(term uint64) bool {
	if term > f.term {
		f.term, f.laps = term, map[hraft.ServerID]lap{}
	}
	return term == f.term && f.laps != nil
}

// allowance is how long the lap may take without a warning.
func (l lap) allowance() time.Duration {
	if l.returned {
		return returnLag
	}
	return maxLag
}

func (l lap) since() time.Time {
	if l.lateSince.IsZero() {
		return l.began
	}
	return l.lateSince
}

// storedBy returns the last entry that a follower has confirmed in a term, or 0.
func (f *followerLag) storedBy(id hraft.ServerID, term uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if term != f.term {
		return 0
	}
	return f.laps[id].stored
}

// lagOf returns a follower's present lap, and how far it is behind.
func (f *followerLag) lagOf(id hraft.ServerID, term uint64) (lap, time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l, known := f.laps[id]
	if !known || term != f.term || l.stored >= l.goal {
		return l, 0
	}
	return l, max(l.previous, time.Since(l.began))
}

// problems lists the voters among the followers that are behind a log that ends with the entry last.
func (f *followerLag) problems(followers []hraft.Server, term, last uint64) (list []offer.Problem) {
	for _, s := range followers {
		l, lag := f.lagOf(s.ID, term)
		if s.Suffrage != hraft.Voter || lag <= maxLag {
			continue
		}

		severity := offer.SeverityWarning
		if lag <= l.allowance() {
			severity = offer.SeverityInfo
		}
		behind := lag.Round(time.Second).String()
		if l.stored > 0 && last > l.stored {
			behind += fmt.Sprintf(" and %d entries", last-l.stored)
		}
		list = append(list, offer.Problem{Code: "master-lagging", Severity: severity, Kind: "master",
			Subject: string(s.Address), Since: l.since(),
			Message: "is " + behind + " behind the leader's log; if another master fails, writes wait until it has caught up",
			Advice:  "Check its disk, and the latency and bandwidth of its link to the leader. Restart no other master meanwhile."})
	}
	return list
}
