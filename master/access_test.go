package master_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/auth/onbehalf"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

func inBubble(t *testing.T, f func(t *testing.T)) {
	t.Parallel()
	synctest.Test(t, f)
}

// launched returns the tasks that a slave has been told to start.
func launched(slave *peer) (ids []offer.TaskID) {
	for _, m := range heardSoFar(slave) {
		if l, ok := m.(*message.Launch); ok {
			for _, task := range l.Tasks {
				ids = append(ids, task.ID)
			}
		}
	}
	return ids
}

func forbidden(t *testing.T, p *peer, ids ...offer.TaskID) {
	t.Helper()
	for _, id := range ids {
		s := next[*message.Update](p).Status
		require.Equal(t, []any{id, offer.Error, offer.ReasonForbidden}, []any{s.TaskID, s.State, s.Reason}, s.Message)
		require.Contains(t, s.Message, "task.run")
	}
}

func TestATenantLaunchesOnlyAsItsUsers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		slave, on := s.slave()
		p := s.dial("alice")
		f := offer.Framework{Name: "f", User: "root", Roles: []string{"team-alice"}, FailoverTimeout: time.Hour}
		f.ID = p.subscribe(f)
		p = s.dial("alice")
		f.User = "alice" // the master keeps the first user
		p.subscribe(f)
		s.audited()

		custom := &offer.Executor{ID: "e", Command: &offer.Command{Value: "x", User: "bob"}}
		useOffer(p, on, offer.Launch(taskAs("own", "alice"), taskAs("foreign", "bob"), taskAs("inherited", ""),
			offer.Task{ID: "function", Resources: each, Function: "f"}, offer.Task{ID: "executor", Resources: each, Executor: custom}),
			offer.LaunchGroup(taskAs("member", "alice"), taskAs("bad-member", "bob")),
			offer.Operation{Kind: offer.OperationLaunchGroup, Executor: &offer.Executor{ID: "w", Function: "f"}, Tasks: []offer.Task{taskAs("worker", "alice")}})
		forbidden(t, p, "foreign", "inherited", "function", "executor", "member", "bad-member", "worker")
		require.Equal(t, []offer.TaskID{"own"}, launched(slave))
		results := map[string]access.Result{}
		for _, r := range s.audited() {
			require.Equal(t, []any{"alice", access.RunAs, f.ID}, []any{r.Principal, r.Action, r.Object.Framework})
			require.NotEmpty(t, r.Tasks)
			results[r.Object.User] = r.Result
		}
		require.Equal(t, map[string]access.Result{"alice": access.Allowed, "bob": access.Denied, "root": access.Denied}, results)

		useOffer(p, on, offer.Launch(taskAs("alone", "bob")))
		forbidden(t, p, "alone")
		require.Equal(t, "cpus:15;mem:3968", p.offer(on).Resources.String(), "the offer came back")

		f.User, f.Roles = "root", []string{"team-bob"}
		p.send(&message.UpdateFramework{Framework: f})
		p.refused(offer.ReasonForbidden)
	})
}

func TestAFrameworkThatIsATaskKeepsItsUser(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, nil, master.Config{})
		slave, on := s.slave()
		p := s.dial("task")
		f := offer.Framework{Name: "nested", Roles: []string{"any"}, FailoverTimeout: time.Hour, Capabilities: offer.PartitionAware}
		f.ID = p.subscribe(f)
		useOffer(p, on, offer.Launch(taskAs("default", ""), taskAs("root", "root")))
		forbidden(t, p, "root")
		require.Equal(t, "nobody", next[*message.Launch](slave).Framework.User)
		p.send(&message.UpdateFramework{Framework: f})
		synctest.Wait()
		require.Equal(t, f.ID, s.dial("task").subscribe(f), "it can come back")
	})
}

func TestANewPolicyEndsTheConnectionsThatItNoLongerAdmits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, nil, master.Config{})
		slave, on := s.slave()
		alice, _ := s.tenant(slave, on)
		carol := s.dial("carol")
		carol.subscribe(offer.Framework{Name: "c", Roles: []string{"team-alice"}})
		s.audited()

		p := tenantsPolicy()
		p.Mode = access.AuditOnly
		require.NoError(t, s.m.SetPolicy(t.Context(), p))
		records := s.audited()
		require.Len(t, records, 1)
		require.Equal(t, []any{"carol", access.WouldDeny}, []any{records[0].Principal, records[0].Result})
		require.Equal(t, 3, s.m.Connections())

		require.NoError(t, s.m.SetPolicy(t.Context(), tenantsPolicy()))
		require.NotContains(t, carol.closed().Error(), "nothing came")
		synctest.Wait()
		require.Equal(t, 2, s.m.Connections())
		alice.send(&message.ReadStore{Seq: 1})
		next[*message.StoreAnswer](alice)
	})
}

func TestAPolicyThatLocksOutIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		for _, principal := range []string{"group:master", "a-name-with-a-typo"} {
			status, answer := s.ask("admin", "PUT /access/policy", `{"rules":[{"principals":["`+principal+`"],"grant":"admin"}]}`)
			require.Equal(t, http.StatusBadRequest, status)
			require.Contains(t, answer, "would lock out")
		}
		stored, err := s.m.Policy()
		require.NoError(t, err)
		require.Equal(t, tenantsPolicy(), stored)

		// A master's certificate always works, which is how lost admin credentials are replaced.
		s.audited()
		status, answer := s.ask("master", "PUT /access/policy?secret=1", `{"rules":[{"principals":["bob"],"grant":"admin"}]}`)
		require.Equal(t, http.StatusOK, status, answer)
		r := s.audited()[0]
		require.Equal(t, []any{"master", "PUT /access/policy", access.SetPolicy, access.Allowed, 200}, []any{r.Principal, r.Request, r.Action, r.Result, r.Status})
		status, _ = s.ask("admin", "DELETE /access/policy", "")
		require.Equal(t, http.StatusForbidden, status)
		status, _ = s.ask("bob", "DELETE /access/policy", "")
		require.Equal(t, http.StatusOK, status)
		stored, err = s.m.Policy()
		require.NoError(t, err)
		require.Nil(t, stored)
	})
}

func TestOnlyAMasterActsForOthers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		as := func(p access.Principal) func(*http.Request) { return func(r *http.Request) { onbehalf.Mark(r, p) } }
		for _, who := range []string{"operator", "slave", "alice", "anonymous"} {
			status, _ := s.ask(who, "GET /access/policy", "", as(access.Principal{Groups: []string{"admin"}}))
			require.Equal(t, http.StatusUnauthorized, status, who)
		}
		status, _ := s.ask("master", "GET /access/policy", "", as(access.Principal{Name: "bob"}))
		require.Equal(t, http.StatusForbidden, status)
		status, _ = s.ask("master", "GET /access/policy", "", func(r *http.Request) { r.Header.Set("Meros-Forwarded-By", "m:2") })
		require.Equal(t, http.StatusUnauthorized, status, "a forwarded request is not the master's own")
	})
}

func TestANoisyTenantSlowsOnlyItself(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := tenantsPolicy()
		p.Limits = []access.Limit{{Principals: []string{"group:framework"}, Rate: 1, Burst: 3}}
		s := newSecured(t, p, master.Config{})
		var statuses []int
		for _, who := range strings.Fields("alice alice alice-token alice bob viewer") {
			status, _ := s.ask(who, "GET /roles", "")
			statuses = append(statuses, status)
		}
		require.Equal(t, []int{200, 200, 200, 429, 200, 200}, statuses)

		took := func(who string) time.Duration {
			c, began := s.dial(who), time.Now()
			for range 10 {
				heardSoFar(c)
			}
			return time.Since(began)
		}
		require.Equal(t, 10*time.Second, took("alice"))
		require.Zero(t, took("operator"))
	})
}

func TestAProgramSuppliesItsOwnAuthenticatorAndAuthorizer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, nil, master.Config{
			Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
				name, password, _ := r.BasicAuth()
				if name != "" && password != "right" {
					return access.Principal{}, errors.New("wrong password")
				}
				return access.Principal{Name: name}, nil
			}),
			Authorizer: access.AuthorizerFunc(func(_ context.Context, p access.Principal, a access.Action, _ access.Object) error {
				if p.Name == "dana" && a == access.ViewCluster || p.Name == "slave" && a == access.Review {
					return nil
				}
				return errors.New("ask Dana")
			})})
		remote := s.remote()
		for _, h := range []http.Handler{s.m.Handler(), remote.Handler(allowing(access.ViewCluster, access.Object{}))} {
			for login, want := range map[string]int{"dana right": 200, "dana wrong": 401, "eve right": 403, "": 401} {
				r := httptest.NewRequest(http.MethodGet, "https://m/roles", nil)
				if name, password, ok := strings.Cut(login, " "); ok {
					r.SetBasicAuth(name, password)
				}
				w := httptest.NewRecorder()
				h.ServeHTTP(w, r)
				require.Equal(t, want, w.Code, "%s: %s", login, w.Body)
				require.Equal(t, login == "eve right" || login == "", strings.Contains(w.Body.String(), "ask Dana"), w.Body)
			}
		}
	})
}

// remote returns the checker of a slave of this cluster.
func (s *secured) remote() *access.Checker {
	c := review.New(review.Config{Certificates: true, Domain: "test", Masters: func(context.Context) []string { return []string{masterAddress} },
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return s.dialAs(ctx, "slave", transport.HTTP) }})
	return &access.Checker{Authenticator: c, Authorizer: c}
}

func allowing(a access.Action, o access.Object) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { access.Allow(w, r, a, o) })
}

func TestASlaveAsksTheMasterAboutItsCallers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		h := s.remote().Handler(allowing(access.ExecTask, access.Object{Framework: "f-1", Owner: "alice"}))
		status := func(who string) int {
			r := httptest.NewRequest(http.MethodPost, "https://slave/session", nil)
			if cfg := s.tls[who]; cfg != nil {
				r.TLS = verified(t, cfg)
			} else if who != "anonymous" {
				r.Header.Set("Authorization", "Bearer "+s.tokens[who])
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			return w.Code
		}
		for who, want := range map[string]int{"alice": 200, "alice-token": 200, "operator": 200, "bob": 403, "viewer-token": 403, "slave": 403, "anonymous": 401} {
			require.Equal(t, want, status(who), who)
		}
		for _, token := range s.m.Tokens() {
			require.NoError(t, s.m.RevokeToken(t.Context(), token.ID))
		}
		require.NoError(t, s.m.SetPolicy(t.Context(), &access.Policy{Rules: access.Initial().Rules[:4]}))
		time.Sleep(5 * time.Second)
		require.Equal(t, []int{401, 403}, []int{status("alice-token"), status("alice")})
	})
}

func TestAMountedHandlerTrustsItsCallersOnlyWithoutAPolicy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := newArena(t, master.Config{})
		status := func() int {
			w := httptest.NewRecorder()
			a.m.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/snapshot", nil))
			return w.Code
		}
		require.Equal(t, http.StatusOK, status())
		require.NoError(t, a.m.SetPolicy(t.Context(), &access.Policy{Rules: []access.Rule{{Principals: []string{"group:local"}, Grant: "admin"}}}))
		require.Equal(t, http.StatusUnauthorized, status())
		a.unharmed()
	})
}

func TestAStoredPolicyOpens(t *testing.T) {
	t.Parallel()
	stored, err := os.ReadFile("testdata/policy.gz")
	require.NoError(t, err)
	p, err := master.DecodePolicy(stored)
	require.NoError(t, err)
	require.Equal(t, &access.Policy{Mode: access.AuditOnly, Rules: []access.Rule{
		{Name: "admins", Principals: []string{"group:admin"}, Grant: "admin"},
		{Principals: []string{"alice"}, Grant: "tenant", Roles: []string{"a"}, Users: []string{"u"}, Frameworks: []string{"owner:bob"}, Apps: []string{"/a"}, Jobs: []string{"a-*"}},
		{Principals: []string{"*"}, Actions: []access.Action{access.ViewMetrics}},
	}, Limits: []access.Limit{{Principals: []string{"*"}, Rate: 2.5, Burst: 7}}}, p)
}

func TestHTTP_TakesQuotedNumbers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		const pool = `{"provider": "none", "max": "2", "types": [{"name": "a", "resources": "cpus:1;mem:64", "price": "0.5"}]}`
		_, answer := s.ask("admin", "PUT /pools/p", pool)
		require.Contains(t, answer, "provider", "the numbers were read")

		const policy = `{"rules": [{"principals": ["*"], "grant": "admin"}], "caps": [{"principals": ["7"], "apps": "4"}]}`
		status, answer := s.ask("admin", "PUT /access/policy", "\ufeff"+policy)
		require.Equal(t, 200, status, answer)
		_, answer = s.ask("admin", "GET /access/policy", "")
		require.Contains(t, answer, `{"principals":["7"],"apps":4}`)
	})
}
