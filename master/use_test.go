package master_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A meteredSlave has one instance of an app, which uses a quarter of a cpu.
type meteredSlave struct {
	*peer
	task    offer.TaskID
	queries atomic.Int32
	silent  atomic.Bool
}

func (s *meteredSlave) answer() {
	for {
		envelopes, err := s.c.Receive(nil)
		if err != nil {
			return
		}
		for _, e := range envelopes {
			if q, ok := e.Message.(*message.UseQuery); ok && !s.silent.Load() {
				s.queries.Add(1)
				use := message.ContainerUse{Measured: true, Use: message.Use{Tasks: 1, MicroCPUs: 250_000, Periods: 10, ThrottledPeriods: 5}}
				_ = s.c.Send(message.Envelope{Message: &message.UseAnswer{Seq: q.Seq, Containers: []message.ContainerUse{use}}})
			}
		}
	}
}

// meteredCluster has a slave for each of three apps. That of /bob/old is of an older release.
func meteredCluster(t *testing.T) (*secured, offer.FrameworkID, []*meteredSlave) {
	policy := tenantsPolicy()
	policy.Rules[4].Apps, policy.Rules[5].Apps = []string{"/alice"}, []string{"/bob"}
	s := newSecured(t, policy, master.Config{})
	marathon := s.dial("admin")
	id := marathon.subscribe(offer.Framework{Name: "marathon", User: "nobody", Roles: []string{"apps"}})
	var slaves []*meteredSlave
	for i, app := range []string{"alice_web", "bob_db", "bob_old"} {
		slave := &meteredSlave{peer: s.dial("slave"), task: offer.TaskID(app + "." + offer.UUID{1}.String())}
		program := &message.Program{Features: message.AllFeatures, Release: message.Release}
		if app == "bob_old" {
			program.Features &^= message.FeatureUse
		}
		info := offer.Slave{Hostname: fmt.Sprint(i, "-host"), Resources: resource.Must("cpus:4;mem:1024")}
		slave.send(&message.SlaveRegister{Nonce: nonceOf(info), Slave: info, Program: program})
		useOffer(marathon, next[*message.SlaveRegistered](slave.peer).ID, offer.Launch(taskAs(slave.task, "")))
		next[*message.Launch](slave.peer)
		go slave.answer()
		slaves = append(slaves, slave)
	}
	time.Sleep(time.Second) // views are this fresh
	return s, id, slaves
}

func (s *secured) top(who, query string) (result top.Result) {
	status, text := s.ask(who, "GET /top?"+query, "")
	require.Equal(s.t, http.StatusOK, status, text)
	require.NoError(s.t, json.Unmarshal([]byte(text), &result))
	return result
}

func TestTop_AsksTheSlavesOfVisibleTasks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _, slaves := meteredCluster(t)
		for _, name := range []string{"/alice/web", "alice/web", "WEB", "/alice", string(slaves[0].task)} {
			rows := s.top("admin", "name="+name).Rows
			require.Len(t, rows, 1, name)
			require.Equal(t, "/alice/web", rows[0].App)
			require.Equal(t, &top.Used{Amounts: top.Amounts{CPUs: 0.25}, Throttled: 0.5}, rows[0].Used)
		}
		for _, query := range []string{"name=/web", "name=/ali", "role=other", "framework_id=f-9", "slave_id=s-9"} {
			require.Empty(t, s.top("admin", query).Rows, query)
		}
		for _, by := range top.Groupings() {
			result := s.top("alice", "by="+by)
			require.Equal(t, 0.25, result.Total.Used.CPUs, by)
			require.EqualValues(t, 1, result.Total.Tasks)
			require.Empty(t, result.Missing)
		}
		require.Empty(t, s.top("alice", "name=/bob/db").Rows)
		require.Zero(t, slaves[1].queries.Load())

		all := s.top("admin", "by=apps")
		require.Equal(t, 0.5, all.Total.Used.CPUs)
		require.Equal(t, []top.Missing{{Slave: "s-3", Hostname: "2-host", Why: "does not report use"}}, all.Missing)
		require.Nil(t, all.Rows[2].Used)
		require.Equal(t, each.CPUs().Float(), all.Rows[2].Requested.CPUs)
		require.Zero(t, slaves[2].queries.Load(), "it would close its connection")

		slaves[1].silent.Store(true)
		for _, wait := range []time.Duration{3 * time.Second, 0} {
			began := time.Now()
			result := s.top("admin", "limit=1")
			require.WithinDuration(t, began.Add(wait), time.Now(), time.Second)
			require.Contains(t, result.Missing, top.Missing{Slave: "s-2", Hostname: "1-host", Why: "does not answer"})
			require.Equal(t, 0.25, result.Total.Used.CPUs)
			require.Equal(t, 2, result.MoreRows)
		}
		for query, want := range map[string]string{"by=pods": "tasks, apps, roles, slaves", "sort=age": "cpu, memory", "limit=-1": "limit",
			"ranks=2": "with ranks, one ID", "job=a-0&ranks=5000": "0 to 4096"} {
			status, text := s.ask("admin", "GET /top?"+query, "")
			require.Equal(t, http.StatusBadRequest, status)
			require.Contains(t, text, want)
		}
	})
}

func TestTop_ListsThrottledServices(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, marathon, slaves := meteredCluster(t)
		listed := func(who string) (lines []string) {
			_, text := s.ask(who, "GET /problems", "")
			var answer struct{ Problems []offer.Problem }
			require.NoError(t, json.Unmarshal([]byte(text), &answer))
			for _, p := range answer.Problems {
				if p.Code == "service-throttled" {
					lines = append(lines, p.Subject+" "+string(p.Severity))
				}
			}
			return lines
		}
		own := message.ThrottledTask{Framework: marathon, Task: slaves[0].task, For: 5 * time.Minute, Percent: 58}
		elsewhere := message.ThrottledTask{Framework: marathon, Task: slaves[1].task}
		slaves[0].send(&message.Pong{Use: &message.UseReport{Throttled: []message.ThrottledTask{own, own, elsewhere}}})
		synctest.Wait()
		require.Equal(t, []string{"/alice/web info"}, listed("admin"))
		require.Equal(t, []string{"/alice/web info"}, listed("alice"))
		require.Empty(t, listed("bob"))
		time.Sleep(3 * time.Minute)
		require.Empty(t, listed("admin"), "the report is stale")
	})
}
