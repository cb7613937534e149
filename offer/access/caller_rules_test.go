package access_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/onbehalf"
	"github.com/meros-project/meros/offer/access"
)

func TestFromCertificate_GrantsOnlyWhatTheCertificateNames(t *testing.T) {
	leaf := &x509.Certificate{SerialNumber: big.NewInt(255), NotAfter: time.Unix(1, 0),
		DNSNames: []string{"slave.meros", "admin", "admin.other", "x.admin.meros", "local.meros"},
		Subject:  pkix.Name{CommonName: "alice", OrganizationalUnit: []string{"meros-group:team", "meros-group:admin", "meros-group:local", "sales"}}}
	verified := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{leaf}}}

	want := access.Principal{Name: "alice", Groups: []string{"slave", "team"}, Credential: "certificate ff", Expires: leaf.NotAfter}
	require.Equal(t, want, access.FromCertificate(verified, "meros"))
	require.Equal(t, []string{"slave", "certified"}, access.FromCertificate(verified, "").Groups)
	leaf.Subject.CommonName = ""
	require.Equal(t, "slave.meros", access.FromCertificate(verified, "meros").Name)

	for _, unverified := range []*tls.ConnectionState{nil, {PeerCertificates: []*x509.Certificate{leaf}}, {VerifiedChains: [][]*x509.Certificate{{}}}} {
		require.Zero(t, access.FromCertificate(unverified, "meros"))
	}
}

// Without a TLS domain, the names that deploy/certs writes still count. A host's name is no role.
func TestFromCertificate_RolesWithoutADomain(t *testing.T) {
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{{Principals: []string{"group:certified"}, Grant: "admin"}}})
	require.NoError(t, err)
	acting := httptest.NewRequest(http.MethodGet, "/", nil)
	onbehalf.Mark(acting, access.Principal{Name: "alice"})

	for name, want := range map[string]struct{ registers, subscribes, administers, actsForOthers bool }{
		"slave.meros":       {registers: true},
		"framework.meros":   {subscribes: true},
		"viewer.meros":      {},
		"operator.meros":    {registers: true, subscribes: true, administers: true},
		"master.meros":      {true, true, true, true},
		"slave.example.org": {true, true, true, true},
		"node1.meros":       {true, true, true, true},
	} {
		leaf := &x509.Certificate{DNSNames: []string{name}}
		p := access.FromCertificate(&tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{leaf}}}, "")
		allows := func(a access.Action) bool { return access.Default().Decide(p, a, access.Object{Role: "web"}).Allowed }

		require.Equal(t, want.registers, allows(access.RegisterSlave), name)
		require.Equal(t, want.subscribes, allows(access.Subscribe), name)
		require.Equal(t, want.administers, allows(access.SetPolicy), name)
		_, believed, _ := onbehalf.Principal(acting, p, "")
		require.Equal(t, want.actsForOthers, believed, name)
		require.True(t, policy.Decide(p, access.SetPolicy, access.Object{}).Allowed, "a rule for group:certified matches %s", name)
	}
}

// Any error of a user's Authorizer denies, except a denial that is only for the audit log.
func TestCheck_FailsClosed(t *testing.T) {
	for verdict, result := range map[error]access.Result{
		nil: access.Allowed, errors.New("no"): access.Denied, &access.Denial{}: access.Denied, &access.Denial{AuditOnly: true}: access.WouldDeny, access.ErrUnavailable: "",
	} {
		var logged access.Result
		checker := &access.Checker{
			Authorizer: access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error { return verdict }),
			Auditor:    access.AuditorFunc(func(r access.Record) { logged = r.Result })}
		ctx := checker.Context(t.Context(), access.Principal{Name: "alice"}, "", "")
		allowed := result == access.Allowed || result == access.WouldDeny

		require.NoError(t, access.Check(ctx, access.Public, access.Object{}))
		require.True(t, access.Can(ctx, access.Public, access.Object{}))
		require.Equal(t, allowed, access.Can(ctx, access.SetRole, access.Object{}), verdict)
		require.Empty(t, logged)
		err := access.Check(ctx, access.SetRole, access.Object{})
		require.Equal(t, allowed, err == nil, verdict)
		require.Equal(t, result == access.Denied, errors.As(err, new(*access.Denial)), verdict)
		require.Equal(t, result, logged)
	}
	require.True(t, access.Can(t.Context(), access.SetPolicy, access.Object{}), "the program itself")
	require.NoError(t, access.Check(t.Context(), access.SetPolicy, access.Object{}))
}

func TestHandler_AuditsAChangeWithItsOutcome(t *testing.T) {
	for status, answer := range map[int]func(http.ResponseWriter){
		http.StatusOK: func(http.ResponseWriter) {},
		http.StatusConflict: func(w http.ResponseWriter) {
			w.WriteHeader(http.StatusProcessing)
			w.WriteHeader(http.StatusConflict)
		},
	} {
		var records []access.Record
		checker := &access.Checker{Authorizer: access.Default(), Auditor: access.AuditorFunc(func(r access.Record) { records = append(records, r) }),
			Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) {
				return access.Principal{Name: "root", Groups: []string{access.GroupAdmin}}, nil
			})}
		checker.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			require.True(t, access.Allow(w, r, access.ManageTokens, access.Object{}))
			access.Annotate(r.Context(), "token", "1")
			access.Annotate(r.Context(), "kind", "join")
			answer(w)
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))

		require.Len(t, records, 1)
		require.Equal(t, status, records[0].Status)
		require.Equal(t, map[string]string{"token": "1", "kind": "join"}, records[0].Details)
	}
}

func TestHandler_LimitsTheRateOfEachCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const policy = `"rules": [{"principals": ["root"], "grant": "admin"}], "limits": [{"principals": ["*"], "rate": 0.05, "burst": 2}]}`
		checker := &access.Checker{Authorizer: compile(t, "{"+policy), Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
			name, password, _ := r.BasicAuth()
			if password != "right" {
				return access.Principal{Name: name}, errors.New("wrong password")
			}
			return access.Principal{Name: name, Groups: []string{name}}, nil
		})}
		statuses := func(name, password, from string) (statuses []int) {
			for range 3 {
				w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
				r.SetBasicAuth(name, password)
				r.RemoteAddr = from
				checker.Handler(http.NotFoundHandler()).ServeHTTP(w, r)
				statuses = append(statuses, w.Code)
			}
			return statuses
		}
		require.Equal(t, []int{401, 401, 429}, statuses("alice", "wrong", "192.0.2.1:1"))
		require.Equal(t, []int{429, 429, 429}, statuses("bob", "wrong", "192.0.2.1:2"))
		require.Equal(t, []int{401, 401, 429}, statuses("alice", "wrong", "192.0.2.2:1"))
		require.Equal(t, []int{404, 404, 429}, statuses("alice", "right", "192.0.2.1:1"), "failures in her name cost her nothing")
		require.Equal(t, []int{429, 429, 429}, statuses("alice", "right", "192.0.2.3:1"))
		require.Equal(t, []int{404, 404, 404}, statuses(access.GroupMaster, "right", "192.0.2.1:1"))
		time.Sleep(20 * time.Second)
		require.Equal(t, []int{404, 429, 429}, statuses("alice", "right", "192.0.2.1:1"), "refused requests cost nothing")

		bob := access.Principal{Name: "bob"}
		require.Equal(t, 20*time.Second, checker.Delay(bob, "", 3))
		require.Equal(t, 40*time.Second, checker.Delay(bob, "", 1), "delayed calls count")
		checker.Authorizer = compile(t, `{"mode": "audit", `+policy)
		require.Zero(t, checker.Delay(bob, "", 1))
	})
}
