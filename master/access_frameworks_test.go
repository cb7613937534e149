package master_test

import (
	"context"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/keyvalue"
	"github.com/meros-project/meros/offer/resource"
)

// servicePolicy has Carol run Marathon for Alice and Bob, in Alice's role but not in Bob's.
func servicePolicy() *access.Policy {
	p := tenantsPolicy()
	p.Rules[4].Apps, p.Rules[5].Apps = []string{"/alice"}, []string{"/bob"}
	p.Rules = append(p.Rules, access.Rule{Principals: []string{"carol"}, Grant: "tenant", Roles: []string{"*", "team-alice"}})
	p.Names = []access.Reservation{{Principals: []string{"carol"}, Frameworks: []string{"marathon"}}}
	p.Admission = []access.Admission{{Principals: []string{"bob"}, HostPaths: []string{}, Images: []string{":none", "r.example/*"}, Networks: []string{"host"},
		Limits: map[string]resource.Scalar{"mem": resource.Units(512)}, LimitRatio: 2}}
	p.Caps = []access.Cap{{Principals: []string{"bob"}, Frameworks: 2, StoreMiB: 1, Streams: 2, Deployments: 3, Apps: 4, Instances: 5, Jobs: 6}}
	return p
}

func (s *secured) subscribed(who, name string) *peer {
	p := s.dial(who)
	p.send(&message.Subscribe{Nonce: offer.UUID{1, name[0]},
		Framework: offer.Framework{Name: name, User: who, Roles: []string{"team-" + who}, FailoverTimeout: time.Hour}})
	next[*message.Subscribed](p)
	return p
}

func TestTerms_Admission(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		slave, on := s.slave()
		greedy := taskAs("greedy", "")
		greedy.Limits = []offer.Limit{{Name: "mem", Amount: offer.NoLimit}}
		bob := s.subscribed("bob", "b")
		useOffer(bob, on, offer.Launch(taskAs("plain", ""), greedy))
		bob.send(&message.Suppress{})
		forbidden(t, bob, "greedy")
		require.Equal(t, []offer.TaskID{"plain"}, launched(slave))
		useOffer(s.subscribed("alice", "a"), on, offer.Launch(greedy))
		require.Equal(t, []offer.TaskID{"greedy"}, launched(slave))
	})
}

func TestTerms_HostRootsAreGiven(t *testing.T) {
	policy := servicePolicy()
	policy.Admission = []access.Admission{{Principals: []string{"bob"},
		HostPaths: []string{"/srv/b/data/*", "/srv/b", "/usr/*:ro", "/usr/zones/*:ro"}}}
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, policy, master.Config{})
		slave, on := s.slave()
		roots := func(who string) []string {
			task := taskAs(offer.TaskID(who), "")
			task.Volumes = []offer.Volume{{ContainerPath: "d", HostPath: "/srv/b/data/link", HostRoot: "/srv/b/data/link"}}
			task.Command.URIs = []offer.URI{{Value: "file:///usr/%7Aones/utc"}, {Value: "https://example.org/usr/x"}}
			framework := s.subscribed(who, who)
			useOffer(framework, on, offer.Launch(task))
			framework.send(&message.Suppress{})
			got := next[*message.Launch](slave).Tasks[0]
			return []string{got.Volumes[0].HostRoot, got.Command.URIs[0].HostRoot, got.Command.URIs[1].HostRoot}
		}
		require.Equal(t, []string{"/srv/b", "/usr/zones", ""}, roots("bob"))
		require.Equal(t, []string{"/srv/b/data/link", "", ""}, roots("alice"))
	})
}

// The fixture is a stored policy of feature level 9.
func TestTerms_StoredDiskIOIsGiven(t *testing.T) {
	stored, err := os.ReadFile("testdata/policy-disk-io.gz")
	require.NoError(t, err)
	fixture, err := master.DecodePolicy(stored)
	require.NoError(t, err)
	policy := tenantsPolicy()
	policy.Admission = fixture.Admission
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, policy, master.Config{})
		slave, on := s.slave()
		greedy := taskAs("greedy", "")
		greedy.DiskIO.IOPS = 501
		bob := s.subscribed("bob", "b")
		useOffer(bob, on, offer.Launch(taskAs("plain", ""), greedy))
		forbidden(t, bob, "greedy")
		require.Equal(t, offer.DiskIO{Bandwidth: 50, IOPS: 500}, next[*message.Launch](slave).Tasks[0].DiskIO)
	})
}

func TestTerms_ReservationNeedsAQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		slave := s.dial("slave")
		on := slave.register(offer.Slave{Hostname: "host", Resources: resource.Must("cpus:16;mem:4096;disk:100")})
		alice := s.subscribed("alice", "a")
		reserved := func(text string) resource.Resources {
			r, err := resource.Must(text).Reserve(resource.Reservation{Type: resource.Dynamic, Role: "team-alice",
				Labels: []resource.Label{{Key: "owner", Value: "secret-task"}}})
			require.NoError(t, err)
			return r
		}
		refused := func(text string) {
			useOffer(alice, on, offer.Operation{ID: "r", Kind: offer.OperationReserve, Resources: reserved(text)})
			require.Equal(t, offer.ReasonForbidden, next[*message.OperationUpdate](alice).Status.Reason)
		}
		refused("disk:10")
		status, body := s.ask("admin", "POST /api/v1",
			`{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"team-alice","limits":{"disk":{"value":10}}}]}}`)
		require.Equal(t, 200, status, body)
		refused("disk:10;cpus:16")
		volume := reserved("disk:10")
		volume[0].Volume = &resource.Volume{ID: "secret-volume", ContainerPath: "v"}
		useOffer(alice, on, offer.Reserve(reserved("disk:10")), offer.Create(volume))
		require.Equal(t, offer.OperationReserve, next[*message.Apply](slave).Operation.Kind)
		require.Equal(t, resource.Units(10), alice.offer(on).Resources.Scalar("disk"), "what is reserved counts against the quota")

		time.Sleep(time.Second)
		for _, c := range [][2]string{{"GET /slaves"}, {"GET /state"}, {"POST /api/v1", `{"type":"GET_AGENTS"}`}, {"POST /api/v1", `{"type":"SUBSCRIBE"}`}} {
			_, body := s.ask("alice", c[0], c[1])
			require.Equal(t, c[0] != "GET /state", strings.Contains(body, "secret-volume"), c)
			_, body = s.ask("bob", c[0], c[1])
			require.Contains(t, body, "team-alice", c)
			require.NotContains(t, body, "secret-", c)
		}
	})
}

func TestTerms_ServiceNameTasksAndRoles(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		slave, on := s.slave()
		impostor := offer.Framework{Name: "marathon", Roles: []string{"team-bob"}, WebURL: "https://impostor"}
		p := s.dial("bob")
		p.send(&message.Subscribe{Framework: impostor})
		p.refused(offer.ReasonForbidden)
		p, impostor.Name = s.dial("bob"), "marathon-2"
		p.subscribe(impostor)
		impostor.Name = "marathon"
		p.send(&message.UpdateFramework{Framework: impostor})
		p.refused(offer.ReasonForbidden)
		p.c.Close()
		status, _ := s.ask("alice", "GET /access/services/marathon", "")
		require.Equal(t, 404, status)

		f := offer.Framework{Name: "marathon", Roles: []string{"*", "team-bob", "team-alice"}, WebURL: "https://real", FailoverTimeout: time.Hour,
			Labels: []resource.Label{{Key: message.RequiredRolesLabel, Value: "1"}}}
		marathon := s.dial("carol")
		f.ID = marathon.subscribe(f)
		const suffix = "_web.0a1b2c3d-0000-4000-8000-000000000001"
		useOffer(marathon, on, offer.Launch(taskAs("alice"+suffix, ""), taskAs("bob"+suffix, "")))
		next[*message.Launch](slave)
		time.Sleep(time.Second)
		_, body := s.ask("alice", "GET /access/services/marathon", "")
		require.Contains(t, body, `"url":"https://real","verified":true`)
		for _, query := range []string{"", "?order=asc", "?framework_id=" + string(f.ID)} {
			_, body = s.ask("alice", "GET /tasks"+query, "")
			require.Contains(t, body, "alice_web")
			require.NotContains(t, body, "bob_web")
		}

		_, body = s.ask("admin", "GET /frameworks", "")
		require.Contains(t, body, `"roles":["*","team-alice"]`, "it goes without the role that it is denied")
		wider := servicePolicy()
		wider.Rules[6].Roles = f.Roles
		require.NoError(t, s.m.SetPolicy(t.Context(), wider))
		require.NotContains(t, marathon.closed().Error(), "nothing came")
		s.dial("carol").subscribe(f)
		time.Sleep(time.Second)
		_, body = s.ask("admin", "GET /frameworks", "")
		require.Contains(t, body, `"roles":["*","team-bob","team-alice"]`)
	})
}

func TestTerms_Caps(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		store := func(p *peer) offer.Reason {
			value := make([]byte, 40<<10)
			for seq := range uint64(15) {
				p.send(&message.CommitStore{Seq: seq + 1, Last: true, Commits: [][]keyvalue.Change{{{Key: string(rune('a' + seq)), Value: value}}}})
				answer := next[*message.StoreAnswer](p)
				require.Zero(t, answer.Reason)
				if reason := answer.Outcomes[0].Reason; reason != 0 {
					return reason
				}
			}
			return 0
		}
		require.Zero(t, store(s.subscribed("bob", "1")))
		require.Equal(t, offer.ReasonLimitReached, store(s.subscribed("bob", "2")))
		third := s.dial("bob")
		third.send(&message.Subscribe{Framework: offer.Framework{Name: "3", Roles: []string{"team-bob"}}})
		third.refused(offer.ReasonForbidden)
		for _, name := range []string{"1", "2", "3"} {
			require.Zero(t, store(s.subscribed("alice", name)))
		}

		for _, c := range []struct {
			who, path    string
			tries, opens int
		}{{"bob", "/events", 3, 2}, {"alice", "/events", 9, 8}, {"bob", "/services/db.shop", 3, 2}, {"alice", "/services/db.shop", 9, 9}} {
			who := c.who
			client := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dialAs(ctx, who, transport.HTTP) }}
			for n := range c.tries {
				r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+masterAddress+c.path+"?follow=true", nil)
				require.NoError(t, err)
				answer, err := client.RoundTrip(r)
				require.NoError(t, err)
				defer answer.Body.Close()
				require.Equal(t, n < c.opens, answer.StatusCode == 200, "%s: stream %d of %s", who, n+1, c.path)
			}
		}
		status, _ := s.ask("operator", "GET /events?follow=true", "")
		require.Equal(t, 200, status)
		synctest.Wait()
	})
}

func TestStatus_ShowsAnExecutorsStderrOnlyToItsReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		slave, on := s.slave()
		_, id := s.tenant(slave, on)
		slave.send(&message.StatusUpdate{Framework: id, Latest: offer.Dropped, Status: &offer.Status{TaskID: "secret-task", SlaveID: on,
			State: offer.Dropped, UUID: offer.UUID{1}, Time: time.Now(), Message: "its executor ended; stderr: hunter2"}})
		time.Sleep(time.Second) // views are this fresh

		for who, mayRead := range map[string]bool{"alice": true, "operator": true, "viewer": false} {
			for _, path := range []string{"/events", "/tasks?order=asc", "/history"} {
				_, text := s.ask(who, "GET "+path, "")
				assert.Contains(t, text, "its executor ended", "%s: %s", who, path)
				assert.Equal(t, mayRead, strings.Contains(text, "hunter2"), "%s: %s", who, path)
			}
		}
		for _, call := range [][2]string{{"GET /state", ""}, {"POST /api/v1", `{"type":"GET_TASKS"}`}} {
			_, text := s.ask("viewer", call[0], call[1])
			assert.Contains(t, text, "secret-task", call[0])
			assert.NotContains(t, text, "hunter2", call[0])
		}
	})
}

func TestProblems_ShowAnExecutorsStderrOnlyToItsReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		framework, id := s.tenant(s.slave())
		framework.send(&message.Problems{Problems: []offer.Problem{{Code: "launches-failing", Kind: "framework", Subject: string(id),
			Message: "its executor ended; stderr: hunter2"}}})
		time.Sleep(time.Second) // views are this fresh

		for who, mayRead := range map[string]bool{"viewer": false, "alice": true, "operator": true} {
			_, text := s.ask(who, "GET /problems", "")
			assert.Contains(t, text, "its executor ended", who)
			assert.Equal(t, mayRead, strings.Contains(text, "hunter2"), who)
		}
	})
}

// The fixture was written by the commit that introduced it, from servicePolicy.
func TestTerms_StoredPolicyOpens(t *testing.T) {
	stored, err := os.ReadFile("testdata/policy-terms.gz")
	require.NoError(t, err)
	got, err := master.DecodePolicy(stored)
	require.NoError(t, err)
	want := servicePolicy()
	require.Equal(t, []any{want.Names, want.Admission, want.Caps}, []any{got.Names, got.Admission, got.Caps})
}

// kindsPolicy gives Bob the kind "build", and has Carol serve the kind "cache" for everyone.
func kindsPolicy() *access.Policy {
	p := tenantsPolicy()
	p.Rules[5].Apps, p.Rules[5].Objects = []string{"/bob"}, []string{"build/*"}
	p.Rules = append(p.Rules, access.Rule{Principals: []string{"carol"}, Roles: []string{"team-carol"}, Users: []string{"carol"},
		Actions: []access.Action{access.Subscribe, access.RunAs, access.Review}})
	p.Names = []access.Reservation{
		{Principals: []string{"bob"}, Frameworks: []string{"build"}},
		{Principals: []string{"carol"}, Frameworks: []string{"cache"}},
	}
	p.Admission = []access.Admission{{Principals: []string{"bob", "carol"}, ServiceAccess: offer.AccessTenant}}
	return p
}

func TestTerms_NoTokenForAnotherTenantsAddress(t *testing.T) {
	for _, c := range []struct{ owner, name, address, caller, verified string }{
		{"bob", "build", "https://bob", "admin", "false"},
		{"bob", "bob", "https://bob", "admin", "false"},
		{"bob", "build", "https://bob", "bob", "true"},
		{"bob", "build", "tunnel:A", "admin", "true"},
		{"carol", "cache", "https://carol", "admin", "true"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSecured(t, kindsPolicy(), master.Config{})
			s.dial(c.owner).subscribe(offer.Framework{Name: c.name, User: c.owner, Roles: []string{"team-" + c.owner}, WebURL: c.address})
			time.Sleep(time.Second)
			_, body := s.ask(c.caller, "GET /access/services/"+c.name, "")
			require.Contains(t, body, `"verified":`+c.verified, c)
		})
	}
}

func TestTerms_TenantsControllerGetsItsServiceAccess(t *testing.T) {
	for _, c := range []struct {
		owner, kind string
		want        offer.ServiceAccess
	}{{"bob", "build", offer.AccessTenant}, {"carol", "cache", offer.AccessDefault}} {
		synctest.Test(t, func(t *testing.T) {
			s := newSecured(t, kindsPolicy(), master.Config{})
			slave := s.dial("slave")
			host := offer.Slave{Hostname: "host", Resources: resource.Must("cpus:4;mem:4096;ports:[31000-31000]")}
			slave.send(&message.SlaveRegister{Nonce: nonceOf(host), Slave: host, Proof: nonceOf(host), Program: &message.Program{Features: message.AllFeatures, Release: message.Release}})
			on := next[*message.SlaveRegistered](slave).ID
			controller := s.dial(c.owner)
			controller.subscribe(offer.Framework{Name: c.kind, User: c.owner, Roles: []string{"team-" + c.owner},
				Labels: []resource.Label{{Key: frameworknames.KindLabel}}})
			task := taskAs("server", "")
			task.Resources = resource.Must("cpus:1;mem:64;ports:[31000-31000]")
			task.Discovery = &offer.Discovery{Ports: []offer.DiscoveryPort{{Number: 31000, Protocol: "tcp"}}}
			useOffer(controller, on, offer.Launch(task))
			require.Equal(t, c.want, next[*message.Launch](slave).Tasks[0].Discovery.Access, c.kind)
		})
	}
}
