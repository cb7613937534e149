//go:build integration

package principals

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/taskcred"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// A host is one node with a scheduler that launches what it is given.
type host struct {
	*clustertest.Cluster
	t        *testing.T
	node     *pki.Credentials
	session  *framework.Session
	statuses chan offer.Status
	offers   chan offer.Offer
}

func start(t *testing.T, secure bool) *host {
	h := &host{t: t, statuses: make(chan offer.Status, 100), offers: make(chan offer.Offer, 100)}
	h.Cluster = clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
		if secure && h.node == nil {
			own := pki.Config{Dir: t.TempDir(), Address: cfg.Masters[0]}
			_, err := pki.Init(pki.InitConfig{Dir: own.Dir, Address: own.Address, Groups: []string{"master", "slave", "framework"}})
			require.NoError(t, err)
			h.node, err = pki.Open(t.Context(), own)
			require.NoError(t, err)
		}
		cfg.Credentials = h.node
	}})
	return h
}

// policy allows the launcher the given principals, and "lab" more than a tenant.
func (h *host) policy(usable ...string) {
	p := access.Initial()
	p.Rules = append(p.Rules, access.Rule{Principals: []string{"group:shop"}, Grant: "tenant", Roles: []string{"shop"}},
		access.Rule{Principals: []string{"lab"}, Actions: []access.Action{access.ManageSlaves}},
		access.Rule{Principals: []string{"launcher"}, Actions: []access.Action{access.UsePrincipal}, TaskPrincipals: usable})
	require.NoError(h.t, h.Node(0).Master().SetPolicy(h.t.Context(), p))
}

func (h *host) join(principal, group string) *pki.Credentials {
	var token pki.Token
	testenv.Eventually(h.t, "the CA is in the registry", func() bool {
		var err error
		token, err = h.Node(0).Master().CreateToken(h.t.Context(), pki.TokenSpec{Join: true, Principal: principal, Groups: []string{group}})
		return err == nil
	})
	credentials, err := pki.Open(h.t.Context(), pki.Config{Dir: h.t.TempDir(), Token: token.Token})
	require.NoError(h.t, err)
	return credentials
}

func (h *host) subscribe(secured *tls.Config) {
	cfg := h.Framework("launcher")
	cfg.TLS = secured
	var err error
	h.session, err = framework.New(cfg, framework.Funcs{
		OnOffers: func(_ context.Context, _ *framework.Session, offers []offer.Offer) error {
			h.offers <- offers[0]
			return nil
		},
		OnStatus: func(_ context.Context, _ *framework.Session, st offer.Status) error { h.statuses <- st; return nil },
	})
	require.NoError(h.t, err)
	ended := make(chan error, 1)
	go func() { ended <- h.session.Run(h.t.Context()) }()
	h.t.Cleanup(func() { require.NoError(h.t, <-ended) })
}

// launch returns the first status of a task with a principal, and the variables that it got if it runs.
func (h *host) launch(principal string) (st offer.Status, socket, token string) {
	task := offer.Task{ID: offer.TaskID("as-" + principal), Resources: resource.Must("cpus:1;mem:32"),
		Principal: offer.PrincipalRef{Name: principal, Ticket: "chosen by the framework"},
		Command:   &offer.Command{Shell: true, Value: "echo $MEROS_PRINCIPAL_SOCKET $MEROS_PRINCIPAL_TOKEN >new; mv new variables; exec sleep 1000"}}
	require.NoError(h.t, h.session.Accept([]offer.OfferID{(<-h.offers).ID}, []offer.Operation{offer.Launch(task)}, framework.Refuse(offer.NoFilter)))
	if st = <-h.statuses; st.State != offer.Running {
		return st, "", ""
	}
	testenv.Eventually(h.t, "the task has written its variables", func() bool {
		text, err := os.ReadFile(filepath.Join(st.Container.Sandbox, "variables"))
		socket, token, _ = strings.Cut(strings.TrimSpace(string(text)), " ")
		return err == nil
	})
	return st, socket, token
}

// post calls the master with a certificate.
func (h *host) post(as *tls.Config, path string, body any) error {
	c, err := client.New(client.Config{Masters: h.Masters(), TLS: as, LeaderWait: time.Millisecond})
	require.NoError(h.t, err)
	defer c.Close()
	return c.Do(h.t.Context(), http.MethodPost, path, body, nil)
}

func TestPrincipal_Certificates(t *testing.T) {
	t.Parallel()
	h, ctx := start(t, true), t.Context()
	h.subscribe(h.join("launcher", "framework").TLS())
	h.policy("shop", "lab", "admin")
	for principal, want := range map[string]string{"other": "is not allowed principal.use", "lab": "is allowed slave.manage", "admin": "built-in group"} {
		st, _, _ := h.launch(principal)
		require.Equal(t, offer.Error, st.State)
		require.Contains(t, st.Message, want)
	}
	st, socket, token := h.launch("shop")
	require.Equal(t, offer.Running, st.State, st.Message)

	credentials, err := taskcred.Open(ctx, socket, token)
	require.NoError(t, err)
	leaf, err := transport.Leaf(credentials.TLS())
	require.NoError(t, err)
	require.Equal(t, ca.Subject{ID: leaf.Subject.SerialNumber, Principal: "shop", Groups: []string{"shop"}, Lifetime: 5 * time.Minute, Task: true}, ca.SubjectOf(leaf))
	require.Empty(t, credentials.Last().State.SealedKey)

	_, key, _ := ed25519.GenerateKey(nil)
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	require.NoError(t, err)
	require.ErrorContains(t, h.post(credentials.TLS(), ca.RenewPath, ca.Request{CSR: csr}), "renewed only through its slave")
	_, err = taskcred.Open(ctx, socket, token+"0")
	require.ErrorContains(t, err, "not one of this slave")

	q := taskcred.Question{CSR: csr}
	claim, _ := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[0])
	require.NoError(t, json.Unmarshal(claim, &q.Claim))
	require.ErrorContains(t, h.post(h.join("elsewhere", "slave").TLS(), taskcred.MasterPath, q), "is not registered as slave")
	other := q
	other.Principal = "shop2"
	require.ErrorContains(t, h.post(h.node.TLS(), taskcred.MasterPath, other), "was not launched with it")

	h.Crash(0)
	h.Restart(0)
	_, err = taskcred.Open(ctx, socket, token)
	require.NoError(t, err, "from a new slave process and a new leader")

	h.policy("lab")
	_, err = taskcred.Open(ctx, socket, token)
	require.ErrorContains(t, err, `"launcher" is not allowed principal.use`)

	h.policy("shop")
	require.NoError(t, h.session.Kill(st.TaskID, st.SlaveID))
	for !st.State.Terminal() {
		st = <-h.statuses
	}
	testenv.Eventually(t, "an ended task gets no certificate", func() bool {
		err := cmp.Or(h.post(h.node.TLS(), taskcred.MasterPath, q), os.ErrExist)
		return strings.Contains(err.Error(), "does not run on slave")
	})
}

func TestFromEnvironment_WithoutTLS(t *testing.T) {
	_, err := framework.FromEnvironment(t.Context(), framework.Config{})
	require.ErrorIs(t, err, framework.ErrNoPrincipal)

	h := start(t, false)
	h.subscribe(nil)
	_, socket, token := h.launch("shop")
	t.Setenv(taskcred.SocketVariable, socket)
	t.Setenv(taskcred.TokenVariable, token)
	cfg, err := framework.FromEnvironment(t.Context(), framework.Config{Name: "inner"})
	require.NoError(t, err)
	require.Equal(t, []string{"shop"}, cfg.Roles)
	leader, err := cfg.Detector.Detect(t.Context(), election.Peer{})
	require.NoError(t, err)
	require.Equal(t, h.Masters()[0], leader.Address)
	require.NoError(t, framework.Run(t.Context(), cfg, framework.Funcs{
		OnSubscribed: func(_ context.Context, s *framework.Session) error { return s.Teardown() }}))
}
