package master

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// problemState is what one master remembers for the list of problems, across leader epochs.
type problemState struct {
	mu     sync.Mutex
	events []offer.Problem // the last of each code

	peers         []peerReport         // replaced as a whole
	peerStops     map[string]time.Time // by address, when a master last announced its stop
	leaderChanged time.Time
	wins          []time.Time // of this master's recent elections

	drops    dropWatch       // has its own lock
	dials    dialWatch       // likewise
	launches refusedLaunches // likewise
}

// unstableWins is more elections than one master wins in a failover or a rolling restart.
const unstableWins = 3

// reportElection lists an election that this master has won, unless it is the cluster's first.
func (m *Master) reportElection(reign uint64) {
	if reign == 1 {
		return
	}
	s := &m.problems
	s.mu.Lock()
	s.wins = append(slices.DeleteFunc(s.wins, func(at time.Time) bool { return time.Since(at) >= message.ProblemEventTime }), time.Now())
	wins := len(s.wins)
	s.mu.Unlock()
	m.reportEvent(offer.Problem{Code: "leader-changed", Severity: offer.SeverityInfo, Kind: "master",
		Message: fmt.Sprintf("was elected leader, in epoch %d", reign), Advice: "If nobody restarted a master, read the former leader's log."})
	if wins >= unstableWins {
		m.reportEvent(offer.Problem{Code: "leader-unstable", Severity: offer.SeverityWarning, Kind: "master",
			Message: fmt.Sprintf("was elected %d times within 10 minutes", wins),
			Advice:  "Unless leadership was transferred on purpose, look for pauses, slow disks and packet loss on the masters."})
	}
}

// watchPauses reports pauses of this process, including those too short to cause an election. A sole
// master has no election to lose, and is not watched.
func (m *Master) watchPauses(ctx context.Context) {
	const interval, tolerated = 100 * time.Millisecond, 340 * time.Millisecond
	for {
		began, wait := time.Now(), interval
		if len(m.peerReports()) == 0 {
			wait = peerInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		if late := time.Since(began) - wait; late > tolerated && wait == interval {
			m.reportEvent(offer.Problem{Code: "master-paused", Severity: offer.SeverityInfo, Kind: "master",
				Message: fmt.Sprintf("was paused for about %v", late.Round(interval)), Advice: "If it recurs, look for swapping or a lack of processor time on its host."})
		}
	}
}

func (m *Master) recordLeaderChange() {
	if leader, ok := m.Leader(); ok && leader.Address != m.advertise {
		m.sawLeader.Store(true)
	}
	m.problems.mu.Lock()
	defer m.problems.mu.Unlock()
	m.problems.leaderChanged = time.Now()
}

// reportEvent lists a problem for message.ProblemEventTime.
func (m *Master) reportEvent(p offer.Problem) {
	m.problems.mu.Lock()
	defer m.problems.mu.Unlock()
	p.Since = time.Now()
	m.problems.events = append(slices.DeleteFunc(m.problems.events, func(old offer.Problem) bool { return old.Code == p.Code }), p)
}

func (m *Master) electorProblems() []offer.Problem {
	if e, ok := m.cfg.Election.(election.ProblemReporter); ok {
		return e.Problems()
	}
	return nil
}

// ownProblems returns what only this master knows. It must not wait for the disk or the network.
func (m *Master) ownProblems() (list []offer.Problem) {
	for _, d := range m.duties {
		if d.problems != nil {
			list = append(list, d.problems()...)
		}
	}
	m.problems.mu.Lock()
	defer m.problems.mu.Unlock()
	m.problems.events = slices.DeleteFunc(m.problems.events, func(p offer.Problem) bool { return time.Since(p.Since) >= message.ProblemEventTime })
	return append(list, m.problems.events...)
}
