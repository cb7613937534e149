package master_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// problemLines returns "CODE SUBJECT" for each problem in an answer.
func problemLines(t *testing.T, body string) (lines []string) {
	t.Helper()
	var list masterhttp.ProblemList
	require.NoError(t, json.Unmarshal([]byte(body), &list), body)
	for _, p := range list.Problems {
		require.NotZero(t, p.Since, p)
		require.NotEmpty(t, p.Severity, p)
		require.True(t, p.Advice != "" || p.Framework != "", p)
		lines = append(lines, p.Code+" "+p.Subject)
	}
	return lines
}

func (c *trio) read(i int, path string) string {
	w := httptest.NewRecorder()
	c.Masters[i].Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	require.Equal(c.t, 200, w.Code, w.Body)
	return w.Body.String()
}

func (c *trio) problems(i int) []string { return problemLines(c.t, c.read(i, "/problems")) }

const problemDelay = 15 * time.Second

func TestProblems_AppearOnEveryMasterAndClear(t *testing.T) {
	testenv.Integration(t) // slow
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		at := c.StartAll()
		defer c.StopAll()
		first := c.Leader()
		require.Equal(t, []string{"no-slaves meros"}, c.problems(first))
		load := c.load(200, at)
		defer load.stop(t)
		time.Sleep(problemDelay)
		for i := range 3 {
			require.Empty(t, c.problems(i))
		}

		a, b := (first+1)%3, (first+2)%3
		c.network.Cut(synccluster.Host(a), synccluster.Host(b))
		time.Sleep(problemDelay)
		for i := range 3 {
			require.ElementsMatch(t, []string{"master-unreachable " + at[a], "master-unreachable " + at[b]}, c.problems(i), "a link between followers")
		}
		require.Contains(t, c.read(first, "/metrics"), `meros_problems{code="master-unreachable",scope="cluster",severity="warning"} 2`)
		require.NotContains(t, c.read(a, "/metrics"), "master-unreachable")
		c.network.Heal(synccluster.Host(a), synccluster.Host(b))

		c.CutOff(first)
		time.Sleep(problemDelay)
		second := c.Successor(first)
		require.Subset(t, c.problems(first), []string{"no-leader meros", "master-unreachable " + at[a], "master-unreachable " + at[b]})
		require.Contains(t, c.read(first, "/metrics"), `meros_problems{code="no-leader",scope="cluster",severity="critical"} 1`)
		require.Equal(t, []string{"master-unreachable " + at[first], "leader-changed " + at[second]}, c.problems(a))

		c.network.Heal(synccluster.Host(first), synccluster.Host(a))
		c.network.Heal(synccluster.Host(first), synccluster.Host(b))
		time.Sleep(message.ProblemEventTime - time.Minute)
		require.Equal(t, []string{"leader-changed " + at[second]}, c.problems(first))
		time.Sleep(time.Minute)
		require.Empty(t, c.problems(first))
	})
}

func TestProblems_FollowerAnswersWithoutItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		at := c.StartAll()
		defer c.StopAll()
		leader := c.Leader()
		time.Sleep(problemDelay)
		follower := (leader + 1) % 3
		c.network.Cut(synccluster.Host(leader), synccluster.Host(follower))
		require.Contains(t, c.problems(follower), "leader-unreachable "+at[follower])
	})
}

func TestProblems_RepeatedElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		at := c.StartAll()
		defer c.StopAll()
		from := c.Leader()
		to := (from + 1) % 3
		for range 5 {
			time.Sleep(5 * time.Second)
			require.NotContains(t, c.read(from, "/problems"), "leader-unstable")
			require.NoError(t, c.Masters[from].Transfer(t.Context(), c.Peers[to].ID))
			from, to = c.Successor(from), from
		}
		require.Contains(t, c.problems(from), "leader-unstable "+at[from])
	})
}

// A fixedFollower names the master at masterAddress as its leader.
type fixedFollower struct{ election.Elector }

func (fixedFollower) Leader() (election.Peer, bool) {
	return election.Peer{Address: masterAddress}, true
}

type allowAllViews struct{}

func (allowAllViews) Authorize(context.Context, access.Principal, access.Action, access.Object) error {
	return nil
}

func TestProblems_TenantsSeeTheirOwn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		slave, _ := s.slave()
		marathon := s.dial("carol")
		marathon.subscribe(offer.Framework{Name: "marathon", Roles: []string{"*"}, FailoverTimeout: time.Hour})
		marathon.send(&message.Problems{Problems: []offer.Problem{{Code: "a", Kind: "service", Subject: "/alice/web"},
			{Code: "b", Kind: "deployment", Subject: "/bob/web"}, {Code: "c", Kind: "slave", Subject: "s-1", Severity: offer.SeverityCritical}}})
		bob := s.subscribed("bob", "mine")
		bob.send(&message.Problems{Problems: []offer.Problem{{Code: "Not a code", Kind: "service", Subject: "/alice/web"}}})
		seenBy := func(who string) []string {
			time.Sleep(100 * time.Millisecond)
			_, body := s.ask(who, "GET /problems", "")
			return problemLines(t, body)
		}
		require.Equal(t, []string{"a /alice/web"}, seenBy("alice"))
		require.Equal(t, []string{"b /bob/web", "other /alice/web"}, seenBy("bob"))
		require.Equal(t, []string{"c s-1", "a /alice/web", "b /bob/web", "other /alice/web"}, seenBy("operator"))

		follower, err := master.New(master.Config{Election: fixedFollower{election.Standalone()}, Listen: "m:5051", Network: s.network,
			TLS: s.tls["master"], TLSDomain: "test", Authorizer: allowAllViews{},
			Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: "alice"}, nil })})
		require.NoError(t, err)
		w := httptest.NewRecorder()
		follower.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/problems", nil))
		require.Equal(t, []string{"a /alice/web"}, problemLines(t, w.Body.String()), "a follower asks with the caller's rights")

		var many []offer.Problem
		for n := range offer.MaxProblems {
			many = append(many, offer.Problem{Code: fmt.Sprint("code-", n)})
		}
		bob.send(&message.Problems{Problems: many})
		require.Len(t, seenBy("operator"), 103)
		_, metrics := s.ask("operator", "GET /metrics", "")
		require.Equal(t, 101, strings.Count(metrics, "meros_problems{"), "the rest count as other")

		const demand = "alice_web.51371220-5196-49a9-b551-ebf283db6f11#1"
		marathon.send(&message.Problems{Problems: []offer.Problem{{Code: "demand-infeasible", Kind: "demand", Subject: demand}}})
		require.Equal(t, []string{"demand-infeasible " + demand}, seenBy("alice"))
		require.NotContains(t, seenBy("bob"), "demand-infeasible "+demand)

		marathon.send(&message.Problems{Problems: []offer.Problem{{Code: "launcher-paused", Kind: "framework", Subject: "f-1"}}})
		require.Equal(t, []string{"launcher-paused f-1"}, seenBy("alice"))

		marathon.c.Close()
		slave.c.Close()
		require.ElementsMatch(t, []string{"no-slaves meros", "slave-silent s-1", "framework-disconnected f-1"}, seenBy("alice"))
	})
}

// However a slave words these problems, none of its words reach a tenant.
func TestProblems_TenantsDoNotSeeWhoseWorkASlaveNames(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		slave, _ := s.slave()
		for code, want := range map[string]string{
			"volume-nearly-full": "has a nearly full volume",
			"slave-pull-failing": "keeps failing to pull an image",
			"port-taken":         "has a port conflict",
			"private-port-open":  "runs a private task",
			"of-a-newer-release": "has a problem",
		} {
			slave.send(&message.Pong{Problems: []offer.Problem{{Code: code, Message: "runs /bob/db: it fails", Advice: "Kill /bob/db."}}})
			time.Sleep(time.Second)
			_, body := s.ask("alice", "GET /problems", "")
			require.Contains(t, body, ") "+want)
			require.NotContains(t, body, "/bob/db")
			_, body = s.ask("operator", "GET /problems", "")
			require.Contains(t, body, "runs /bob/db: it fails")
		}
	})
}
