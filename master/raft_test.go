package master_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

// trio is three masters on Raft, in one process and one bubble.
type trio struct {
	*synccluster.Cluster
	t       *testing.T
	network *memtransport.Network

	providers map[string]pool.Provider
	backups   master.Backups

	recorder func(i int) master.Recorder // nil for none
	next     []bool                      // who has the next program, see comesNext; nil: there is none
}

func newTrio(t *testing.T) *trio {
	c := &trio{t: t, network: memtransport.New()}
	c.Cluster = synccluster.New(t, c.network, (*testing.T).TempDir)
	c.NewMaster = c.newMaster
	return c
}

// A trioLoad is two slaves and a framework with a batch of tasks.
type trioLoad struct {
	*batchScheduler
	session   *framework.Session
	framework *synccluster.Process
	slaves    []*synccluster.Process
}

// load starts them.
func (c *trio) load(tasks int, addresses []string) *trioLoad {
	l := &trioLoad{batchScheduler: newBatch(tasks)}
	for i := range 2 {
		s := newSlave(c.t, c.network, fmt.Sprintf("s%d", i), addresses...)
		l.slaves = append(l.slaves, synccluster.Start(c.t.Context(), func(ctx context.Context) error { s.run(ctx); return nil }))
	}
	var err error
	l.session, err = framework.New(framework.Config{Name: "batch", Masters: addresses, Network: c.network}, l.batchScheduler)
	require.NoError(c.t, err)
	l.framework = synccluster.Start(c.t.Context(), l.session.Run)
	return l
}

// stop ends the framework for good, and the slaves.
func (l *trioLoad) stop(t *testing.T) {
	require.NoError(t, l.session.Teardown())
	require.NoError(t, <-l.framework.Done)
	for _, s := range l.slaves {
		require.NoError(t, s.Stop())
	}
}

func (c *trio) newMaster(i int, cfg master.Config) (*master.Master, error) {
	cfg.Providers = c.providers
	cfg.Backups = c.backups
	if c.recorder != nil {
		cfg.Recorder = c.recorder(i)
	}
	if c.next != nil && !c.next[i] {
		cfg.Election = presentProgram{c.Electors[i]}
	}
	m, err := master.New(cfg)
	if err != nil {
		return nil, err
	}
	if c.next != nil && c.next[i] {
		m.OfNextLevel(comesNext...)
	}
	return m, nil
}

func TestThreeMastersOnRaftLoseNoTaskWhenTheLeaderStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		b := c.load(30, c.StartAll())
		for range 5 {
			<-b.launch
		}
		first := c.Leader()
		reign, _ := c.Masters[first].Leading()
		c.Stop(first)
		second := c.Leader()
		require.NotEqual(t, first, second)
		later, _ := c.Masters[second].Leading()
		require.Greater(t, later, reign)
		<-b.done
		b.finished(t)
		c.Start(first)
		b.stop(t)
		c.StopAll()
	})
}

func TestALeaderThatIsCutOffIsSucceededAndItsWritesAreNotBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.StartAll()
		first := c.Leader()
		require.NoError(t, c.Masters[first].SetWeight(t.Context(), "before", 2000))
		c.CutOff(first)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		require.Error(t, c.Masters[first].SetWeight(ctx, "lost", 2000))
		cancel()
		second := c.Successor(first)
		require.NoError(t, c.Masters[second].SetWeight(t.Context(), "after", 3000))
		for i := range c.Peers {
			if i != first {
				c.network.Heal(synccluster.Host(first), synccluster.Host(i))
			}
		}
		time.Sleep(5 * time.Second)
		_, still := c.Masters[first].Leading()
		require.False(t, still)
		require.ErrorIs(t, c.Masters[first].SetWeight(t.Context(), "x", 1000), offer.Refuse(offer.ReasonNotLeader, ""))
		members, err := c.Masters[second].Members(t.Context())
		require.NoError(t, err)
		require.Len(t, members, 3)
		c.StopAll()
	})
}

// fourth starts a master that waits to be added, as id-4 at m4:5050.
func (c *trio) fourth() (*master.Master, *synccluster.Process) {
	elector, err := raft.New(raft.Config{Dir: c.t.TempDir(), NodeID: "id-4", Join: true})
	require.NoError(c.t, err)
	m, err := master.New(master.Config{Election: elector, Listen: "m4:5050", Advertise: "m4:5050", Network: c.network.From("m4")})
	require.NoError(c.t, err)
	run := synccluster.Start(c.t.Context(), m.Run)
	<-m.Ready()
	return m, run
}

// The cluster's identity in the registry is what a master that was away knows a new one by.
func TestAMasterThatWasAwayFollowsOneThatJoinedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.StartAll()
		first := c.Leader()
		require.NoError(t, c.Masters[first].SetWeight(t.Context(), "before", 2000))
		time.Sleep(time.Second) // all have heard of it
		away := (first + 1) % 3
		c.Stop(away)
		fourth, run := c.fourth()
		joined := election.Peer{ID: "id-4", Address: "m4:5050"}
		require.NoError(t, c.Masters[first].AddMember(t.Context(), joined))
		require.NoError(t, c.Masters[first].Transfer(t.Context(), joined.ID))
		c.await(func() bool { _, leads := fourth.Leading(); return leads })
		time.Sleep(time.Minute) // nothing that the first leader has sent is still on its way
		c.Start(away)
		c.await(func() bool { p, _ := c.Masters[away].Leader(); return p == joined })
		require.NoError(t, run.Stop())
		c.StopAll()
	})
}

func TestAMasterIsAddedByHTTPAndAnotherRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.StartAll()
		lead := c.Leader()
		fourth, run := c.fourth()
		ask := func(m *master.Master, method, path, body string) (int, string) {
			w := httptest.NewRecorder()
			m.Handler().ServeHTTP(w, httptest.NewRequest(method, "http://m"+path, strings.NewReader(body)).WithContext(t.Context()))
			return w.Code, w.Body.String()
		}
		other := (lead + 1) % 3
		code, body := ask(c.Masters[other], "POST", "/members", `{"id":"id-4","address":"m4:5050"}`)
		require.Equal(t, http.StatusOK, code, body)
		code, body = ask(c.Masters[lead], "DELETE", "/members/"+c.Peers[other].ID, "")
		require.Equal(t, http.StatusOK, code, body)
		code, body = ask(c.Masters[lead], "GET", "/members", "")
		require.Equal(t, http.StatusOK, code)
		require.Contains(t, body, "id-4")
		require.NotContains(t, body, c.Peers[other].ID)
		time.Sleep(5 * time.Second)
		leader, ok := fourth.Leader()
		require.True(t, ok)
		require.Equal(t, c.Peers[lead].Address, leader.Address)
		require.NoError(t, run.Stop())
		c.StopAll()
	})
}

// Two of three masters are lost for ever, with what they had decided while the third was down: a slave that they admitted, and a reign that it has
// seen. The one that is left hands neither its id nor an earlier reign out to others.
func TestASlaveThatOnlyLostMastersHadAdmittedKeepsItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		addresses := c.StartAll()
		first := c.Leader()
		second, left := (first+1)%3, (first+2)%3
		c.Stop(left)
		admitted := newSlave(t, c.network, "admitted", addresses...)
		refused := make(chan *message.SlaveRefused, 100)
		admitted.heard = func(m message.Message) {
			if m, ok := m.(*message.SlaveRefused); ok {
				refused <- m
			}
		}
		run := synccluster.Start(t.Context(), func(ctx context.Context) error { admitted.run(ctx); return nil })
		registered := func(s *testSlave, in int) func() bool {
			return func() bool {
				id, lead := s.id(), c.Leader()
				return id != "" && lead == in && strings.Contains(c.slaves(lead), `"`+s.name+`"`)
			}
		}
		c.await(registered(admitted, first))
		for range 3 { // from one to the other and back
			require.NoError(t, c.Masters[first].Transfer(t.Context(), c.Peers[second].ID))
			first, second = second, first
			c.await(registered(admitted, first))
		}
		reign, _ := c.Masters[first].Leading()
		require.NoError(t, run.Stop())
		c.Stop(first)
		c.Stop(second)

		_, err := raft.RecoverQuorum(t.Context(), raft.Config{Dir: c.Dirs[left]}, c.network.From(synccluster.Host(left)).Dial)
		require.NoError(t, err)
		c.Start(left)
		require.Equal(t, left, c.Leader())
		next, _ := c.Masters[left].Leading()
		require.Greater(t, next, reign)
		other := newSlave(t, c.network, "other", addresses...)
		runs := []*synccluster.Process{synccluster.Start(t.Context(), func(ctx context.Context) error { other.run(ctx); return nil })}
		c.await(registered(other, left))
		require.NotEqual(t, admitted.id(), other.id())
		id := admitted.id()
		runs = append(runs, synccluster.Start(t.Context(), func(ctx context.Context) error { admitted.run(ctx); return nil }))
		c.await(registered(admitted, left))
		require.Equal(t, id, admitted.id())
		require.Empty(t, refused)
		for _, r := range runs {
			require.NoError(t, r.Stop())
		}

		// That is done once: the next reign follows the last, and the next slave.
		c.Stop(left)
		c.Start(left)
		require.Equal(t, left, c.Leader())
		again, _ := c.Masters[left].Leading()
		require.Equal(t, next+1, again)
		c.StopAll()
	})
}

// await waits until something holds, at most a minute.
func (c *trio) await(holds func() bool) {
	c.t.Helper()
	for began := time.Now(); !holds(); time.Sleep(10 * time.Millisecond) {
		require.Less(c.t, time.Since(began), time.Minute)
	}
}

// slaves is what master i says of the slaves that it knows.
func (c *trio) slaves(i int) string {
	w := httptest.NewRecorder()
	c.Masters[i].Handler().ServeHTTP(w, httptest.NewRequest("GET", "http://m/slaves", nil).WithContext(c.t.Context()))
	return w.Body.String()
}

// unstarted is an elector that is still opening its log.
type unstarted struct {
	election.Elector
	election.Membership
	terms chan election.Term
}

func (u unstarted) Terms() <-chan election.Term { return u.terms }

func (u unstarted) Run(ctx context.Context, _ election.Env) error {
	<-ctx.Done()
	close(u.terms)
	return nil
}

func (unstarted) Members(context.Context) ([]election.Member, error) {
	return nil, election.ErrDeposed
}

// A client goes on to the next master after 503, but takes 500 as the answer.
func TestMembers_StartingMasterIsUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		elector := unstarted{Elector: election.Standalone(), terms: make(chan election.Term)}
		m, err := master.New(master.Config{Election: elector, Listen: "m1:5050", Network: memtransport.New()})
		require.NoError(t, err)
		run := synccluster.Start(t.Context(), m.Run)
		defer func() { require.NoError(t, run.Stop()) }()
		synctest.Wait()

		w := httptest.NewRecorder()
		m.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/members", nil))
		require.Equal(t, http.StatusServiceUnavailable, w.Code, w.Body.String())
	})
}
