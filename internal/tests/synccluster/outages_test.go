package synccluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

const (
	recoveryTime = 30 * time.Second
	// maxRepeats is how often a master may log one message within logWindow.
	maxRepeats = 60
	logWindow  = 30 * time.Second
)

// Words by which the network recognizes Raft's requests.
const (
	anyRequest      = "ProtocolVersion"
	entriesRequest  = "AppendedAt"
	voteRequest     = "LastLogTerm"
	snapshotRequest = "SnapshotVersion"
)

var masterMoves = []func(*cluster){
	(*cluster).transfer, (*cluster).transferToDeadMaster, (*cluster).loseAnswer,
	(*cluster).loseAnswerAroundSnapshot, (*cluster).changeMembers,
}

// Masters alone meet every move, and must recover after one or a few. In a longer series, a restart
// would end an outage before the rule sees it.
func TestMastersRecover(t *testing.T) {
	forSeeds(t, func(t *testing.T, seed uint64) {
		c := newMasters(t, seed)
		defer c.StopAll()
		c.requireRecovery()

		for _, move := range c.random.Perm(len(masterMoves)) {
			if c.random.IntN(3) == 0 {
				masterMoves[c.random.IntN(len(masterMoves))](c)
			}
			masterMoves[move](c)
			c.heal()
			c.requireRecovery()
		}
	})
}

// requireRecovery is the rule: 30 s after the last fault, a write has committed and every master
// has applied it.
func (c *cluster) requireRecovery() {
	c.t.Helper()
	var written string
	c.await("the masters have not recovered", recoveryTime, func() string {
		if written == "" {
			name, err := c.write()
			if err != nil {
				return "no write commits: " + err.Error()
			}
			written = name
		}
		for i, m := range c.Masters {
			if !slices.ContainsFunc(m.Secrets(), func(s offer.SecretInfo) bool { return s.Name == written }) {
				return synccluster.Host(i) + " has not caught up"
			}
		}
		return c.divided()
	})
}

// askLeader makes an operator's call, which may fail like any during a fault.
func (c *cluster) askLeader(timeout time.Duration, call func(context.Context, *master.Master) error) error {
	leaders := c.Leaders()
	if len(leaders) != 1 {
		return fmt.Errorf("%d masters lead", len(leaders))
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	return call(ctx, c.Masters[leaders[0]])
}

// write stores a secret, because followers list those too.
func (c *cluster) write() (name string, err error) {
	c.writes++
	name = fmt.Sprint("write-", c.writes)
	return name, c.askLeader(time.Second, func(ctx context.Context, m *master.Master) error {
		_, err := m.SetSecret(ctx, name, offer.Secret("x"))
		return err
	})
}

func (c *cluster) writeUpTo(n int) {
	for range n {
		if _, err := c.write(); err != nil {
			return
		}
	}
}

func (c *cluster) transferTo(i int) {
	_ = c.askLeader(time.Minute, func(ctx context.Context, m *master.Master) error { return m.Transfer(ctx, c.Peers[i].ID) })
}

func (c *cluster) transfer() { c.transferTo(c.random.IntN(len(c.Masters))) }

// transferToDeadMaster repeats a transfer that fails. The leader then loses its majority for a moment.
func (c *cluster) transferToDeadMaster() {
	leader := c.Leader()
	dead := (leader + 1 + c.random.IntN(2)) % len(c.Masters)
	c.Stop(dead)
	c.writeUpTo(1)
	time.Sleep(c.between(0, 25*time.Second))
	for range 2 + c.random.IntN(3) {
		c.transferTo(dead)
		time.Sleep(c.between(0, 300*time.Millisecond))
	}

	c.CutOff(leader)
	time.Sleep(4 * time.Second)
	c.heal()
	time.Sleep(c.between(0, 8*time.Second))
	c.Start(dead)
	c.transferTo(leader)
}

// loseAnswer loses a master's answer to one of the requests of a few writes and an election.
func (c *cluster) loseAnswer() {
	kind := []string{anyRequest, entriesRequest, voteRequest}[c.random.IntN(3)]
	requests := append(slices.Repeat([]string{anyRequest}, c.random.IntN(6)), kind)
	c.network.loseAnswer(c.addresses[c.random.IntN(len(c.Masters))], c.random.IntN(2) == 0, requests)
	c.writeUpTo(c.random.IntN(4))
	c.transfer()
	time.Sleep(time.Second)
}

// loseAnswerAroundSnapshot keeps a master away until it needs a snapshot. A leader takes entries
// with it that are never committed.
func (c *cluster) loseAnswerAroundSnapshot() {
	away := c.random.IntN(len(c.Masters))
	c.CutOff(away)
	c.writeUpTo(1)
	c.Stop(away)
	c.heal()
	leader := c.Leader()
	c.writeUpTo(2 * int(c.Raft.TrailingLogs))
	_ = c.Electors[leader].TakeSnapshot(c.t.Context())
	c.writeUpTo(1 + c.random.IntN(3))

	requests := []string{snapshotRequest, entriesRequest}
	if c.random.IntN(4) == 0 {
		requests = requests[:1]
	}
	lost := c.network.loseAnswer(c.addresses[away], c.random.IntN(2) == 0, requests)
	c.Start(away)
	select {
	case <-lost:
	case <-time.After(recoveryTime):
	}
}

// changeMembers removes a master, which may be the leader or cut off, and adds it again.
func (c *cluster) changeMembers() {
	i := c.random.IntN(len(c.Masters))
	if c.random.IntN(2) == 0 {
		c.CutOff(i)
	}
	_ = c.askLeader(time.Minute, func(ctx context.Context, m *master.Master) error { return m.RemoveMember(ctx, c.Peers[i].ID) })
	time.Sleep(c.between(0, 8*time.Second))
	c.writeUpTo(c.random.IntN(8))
	c.transferTo(i)

	c.heal()
	c.await("add a master again", recoveryTime, func() string {
		_, err := c.write() // a deposed leader may not know of the removal
		if err == nil {
			err = c.askLeader(recoveryTime, func(ctx context.Context, m *master.Master) error { return m.AddMember(ctx, c.Peers[i]) })
		}
		if err != nil {
			return err.Error()
		}
		return ""
	})
}

// A boundedLog fails the test if a master repeats a message too often.
type boundedLog struct {
	t    *testing.T
	host string

	mu     sync.Mutex
	since  time.Time
	counts map[string]int
}

func (l *boundedLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}
func (l *boundedLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l *boundedLog) WithGroup(string) slog.Handler      { return l }

func (l *boundedLog) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	if time.Since(l.since) > logWindow {
		l.since, l.counts = time.Now(), map[string]int{}
	}
	l.counts[r.Message]++
	count := l.counts[r.Message]
	l.mu.Unlock()

	if count == maxRepeats {
		l.t.Errorf("%s logs without bound: %s", l.host, r.Message)
	}
	if count >= maxRepeats {
		time.Sleep(100 * time.Millisecond) // a loop that never waits would stop virtual time
	}
	return nil
}
