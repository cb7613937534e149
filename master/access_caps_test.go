package master_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/onbehalf"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

func cappedPolicy() *access.Policy {
	p := tenantsPolicy()
	p.Caps = []access.Cap{{Principals: []string{"bob", "group:slave"}, Connections: 2, ServiceNames: 2}}
	return p
}

// The fixture was written by encodePolicy from cappedPolicy, when caps first had these fields.
func TestCaps_StoredPolicyOpens(t *testing.T) {
	stored, err := os.ReadFile("testdata/policy-connections.gz")
	require.NoError(t, err)
	got, err := master.DecodePolicy(stored)
	require.NoError(t, err)
	require.Equal(t, cappedPolicy().Caps, got.Caps)
}

// The fixture was written by encodePolicy at feature level 8.
func TestObjects_StoredPolicyOpens(t *testing.T) {
	stored, err := os.ReadFile("testdata/policy-objects.gz")
	require.NoError(t, err)
	got, err := master.DecodePolicy(stored)
	require.NoError(t, err)
	require.Equal(t, []access.Rule{{Principals: []string{"alice"}, Actions: []access.Action{access.ViewObject, access.WriteObject},
		Objects: []string{"cache/a-*"}}}, got.Rules[1:])
	require.Equal(t, []access.Cap{{Principals: []string{"alice"}, Objects: 2}}, got.Caps)
}

func TestCaps_Connections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, cappedPolicy(), master.Config{MaxConns: 16})
		connect := func(who string, tries int) (admitted int) {
			before := s.m.Connections()
			for range tries {
				s.dial(who).send(&message.Watch{})
				synctest.Wait()
			}
			return s.m.Connections() - before
		}
		require.Equal(t, 4, connect("alice", 6), "a quarter by default")
		require.Equal(t, 3, connect("slave", 3))
		require.Equal(t, 5, connect("operator", 5))

		status, _ := s.ask("bob", "GET /slaves", "")
		require.Equal(t, http.StatusOK, status)
		require.Equal(t, 1, connect("bob", 2), "its HTTP connection counts")
		another := func() int {
			client := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dialAs(ctx, "bob", transport.HTTP) }}
			defer client.CloseIdleConnections()
			answer, err := (&http.Client{Transport: client}).Get("http://" + masterAddress + "/access/whoami")
			require.NoError(t, err)
			require.NoError(t, answer.Body.Close())
			return answer.StatusCode
		}
		require.Equal(t, http.StatusTooManyRequests, another())
		s.clients["bob"].CloseIdleConnections()
		synctest.Wait()
		require.Equal(t, http.StatusOK, another())
	})
}

func TestCaps_OperatorCalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{MaxCalls: 8})
		owned := map[string]offer.FrameworkID{}
		for _, who := range []string{"alice", "bob"} {
			owned[who] = s.dial(who).subscribe(offer.Framework{Name: who, Roles: []string{"team-" + who}})
		}
		kill := func(who string) chan string {
			answer := make(chan string, 1)
			go func() {
				_, text := s.ask(who, "POST /operate", `{"verb":"kill","task_id":"none","framework_id":"`+string(owned[who])+`"}`)
				answer <- text
			}()
			synctest.Wait()
			return answer
		}

		resume := s.m.Stall(t.Context())
		first, second, third, other := kill("alice"), kill("alice"), kill("alice"), kill("bob")
		resume()
		require.Contains(t, <-third, "operator calls")
		for _, answer := range []chan string{first, second, other} {
			require.NotContains(t, <-answer, "operator calls")
		}
		require.NotContains(t, <-kill("alice"), "operator calls")
	})
}

func TestCaps_WholeAnswers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		require.Equal(t, []int{2, 2, 4}, s.m.Turns(t.Context(), access.Principal{Name: "alice"}, access.Principal{Name: "bob"},
			access.Principal{Name: "ops", Groups: []string{access.GroupOperator}}))
	})
}

func TestCaps_ServiceNames(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, cappedPolicy(), master.Config{})
		slave, on := s.slave()
		named := func(id offer.TaskID, name string) offer.Task {
			task := taskAs(id, "")
			task.Discovery = &offer.Discovery{Name: name}
			return task
		}
		bob := s.subscribed("bob", "1")
		useOffer(bob, on, offer.Launch(named("1", "x"), named("2", "y"), named("3", "z"), named("4", "x")))
		bob.send(&message.Suppress{})
		forbidden(t, bob, "3")
		require.Equal(t, []offer.TaskID{"1", "2", "4"}, launched(slave))

		time.Sleep(10 * time.Second)
		second := s.subscribed("bob", "2")
		useOffer(second, on, offer.Launch(named("5", "z")))
		second.send(&message.Suppress{})
		forbidden(t, second, "5")
		alice := s.subscribed("alice", "a")
		useOffer(alice, on, offer.Launch(named("6", "p"), named("7", "q"), named("8", "r")))
		alice.send(&message.Suppress{})
		require.Len(t, launched(slave), 3)
	})
}

// Each tenant stays within its own cap.
func TestCaps_ServiceNamesOfAllTenants(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		slave, on := s.slave()
		launch := func(who, prefix string, n int) int {
			tasks := make([]offer.Task, n)
			for i := range tasks {
				name := fmt.Sprint(prefix, i)
				tasks[i] = taskAs(offer.TaskID(name), "")
				tasks[i].Resources, tasks[i].Discovery = resource.Must("cpus:0.001;mem:1"), &offer.Discovery{Name: name}
			}
			p := s.subscribed(who, prefix)
			useOffer(p, on, offer.Launch(tasks...))
			p.send(&message.Suppress{})
			time.Sleep(time.Second) // names are counted again
			return len(launched(slave))
		}
		slave.send(&message.FollowServices{Begin: true})
		time.Sleep(time.Second)
		require.Equal(t, 900, launch("alice", "a", 900))
		require.Equal(t, 600, launch("bob", "b", 601))
	})
}

func TestSummary_HasATenantsAppsAndTheirProblems(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		slave, on := s.slave()
		marathon := s.dial("carol")
		marathon.subscribe(offer.Framework{Name: "marathon", Roles: []string{"*"}, FailoverTimeout: time.Hour})
		const suffix = ".0a1b2c3d-0000-4000-8000-000000000001"
		useOffer(marathon, on, offer.Launch(taskAs("alice_web"+suffix, ""), taskAs("alice_db"+suffix, ""), taskAs("bob_web"+suffix, "")))
		next[*message.Launch](slave)
		marathon.send(&message.Problems{Problems: []offer.Problem{{Kind: "service", Subject: "/alice/web", Message: "is down"},
			{Kind: "deployment", Subject: "/bob/web", Message: "is stuck"}, {Kind: "slave", Subject: "s-1", Message: "is avoided"}}})
		s.subscribed("bob", "mine").send(&message.Problems{Problems: []offer.Problem{{Kind: "service", Subject: "/alice/web", Message: "is forged"}}})
		own := func(who string) string {
			time.Sleep(time.Second)
			var summary struct {
				Own struct {
					Tasks    map[string]int
					Problems []offer.Problem
				} `json:"apps_and_jobs"`
			}
			_, body := s.ask(who, "GET /state-summary", "")
			require.NoError(t, json.Unmarshal([]byte(body), &summary))
			return fmt.Sprint(summary.Own)
		}
		require.Equal(t, "{map[TASK_STAGING:2] [service /alice/web is down]}", own("alice"))
		require.Equal(t, "{map[TASK_STAGING:1] [deployment /bob/web is stuck]}", own("bob"))
		require.Equal(t, "{map[] []}", own("operator"), "it sees them with the framework")
		marathon.c.Close()
		require.Contains(t, own("alice"), "framework marathon is disconnected")
	})
}

func TestScheduler_RefusedSubscriptionEndsItsStream(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		for _, c := range []struct {
			who, role, want string
			open            bool
		}{{"bob", "team-bob", "reserves the name", false}, {"carol", "*", "SUBSCRIBED", true}} {
			began := time.Now()
			_, text := s.ask(c.who, "POST /api/v1/scheduler",
				fmt.Sprintf(`{"type": "SUBSCRIBE", "subscribe": {"framework_info": {"user": "u", "name": "marathon", "role": %q}}}`, c.role))
			require.Contains(t, text, c.want)
			require.Equal(t, c.open, time.Since(began) >= time.Second, "ask ends an open stream after a second of the bubble's clock")
		}
	})
}

// A follower sends the reads of many callers over one connection.
func TestCaps_ForwardedReadsCountWhileTheyLast(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, cappedPolicy(), master.Config{MaxConns: 16})
		forward := func(caller string) int {
			status, _ := s.ask("master", "GET /access/whoami", "", func(r *http.Request) {
				r.Header.Set("Meros-Forwarded-By", "m:2")
				onbehalf.Mark(r, access.Principal{Name: caller})
			})
			synctest.Wait()
			return status
		}
		require.Equal(t, http.StatusOK, forward("bob"))
		require.Equal(t, http.StatusOK, forward("alice"))

		before := s.m.Connections()
		for range 2 {
			s.dial("bob").send(&message.Watch{})
			synctest.Wait()
		}
		require.Equal(t, before+2, s.m.Connections(), "the follower's connection is not Bob's")
		require.Equal(t, http.StatusOK, forward("alice"))
		require.Equal(t, http.StatusTooManyRequests, forward("bob"), "nor does it lift his cap")
	})
}
