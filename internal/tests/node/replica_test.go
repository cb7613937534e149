package node_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

const (
	firstSecret  = "6f1c0a9e4b7d2835c1e0f9a8b7d6e5f4"
	secondSecret = "0d9c8b7a6f5e4d3c2b1a09f8e7d6c5b4"
)

// A replica is a node of this process that can be started again.
type replica struct {
	t    *testing.T
	cfg  meros.Config
	log  string
	node *meros.Node
	jobs *launcher.Launcher // nil without a slave

	cancel func()
	done   chan struct{}
	err    error
}

type replicas []*replica

// newReplicas returns three stopped masters without slaves.
func newReplicas(t *testing.T) (all replicas) {
	names := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	for _, name := range names {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		r := &replica{t: t, log: log.Name(), cfg: meros.Config{Dir: testenv.WorkDir(t), Advertise: name, Masters: names, Secret: firstSecret,
			NoSlave: true, NoConsole: true, Logger: slog.New(slog.NewTextHandler(log, nil))}}
		t.Cleanup(func() {
			r.stop()
			_ = log.Close()
			if t.Failed() {
				t.Logf("log of %s:\n%s", name, r.logged())
			}
		})
		all = append(all, r)
	}
	return all
}

func (r *replica) logged() string {
	text, _ := os.ReadFile(r.log)
	return string(text)
}

func (r *replica) awaitLog(text string) {
	r.t.Helper()
	testenv.Eventually(r.t, "the log has "+text, func() bool { return strings.Contains(r.logged(), text) })
}

func (r *replica) start() *replica {
	r.node = newNode(r.t, r.cfg)
	if !r.cfg.NoSlave {
		var err error
		r.jobs, err = launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(r.t, err)
		require.NoError(r.t, r.node.Register("words", r.jobs.Serve))
	}
	ctx, cancel := context.WithCancel(r.t.Context())
	r.cancel, r.done = cancel, make(chan struct{})
	go func() {
		defer close(r.done)
		r.err = r.node.Run(ctx)
	}()
	return r
}

func (r *replica) stop() *replica {
	if r.cancel != nil {
		r.cancel()
		<-r.done
	}
	return r
}

func (r *replica) wipe() *replica {
	require.NoError(r.t, os.RemoveAll(r.stop().cfg.Dir))
	return r
}

// outcome returns nil once the node is ready, or the error of Run.
func (r *replica) outcome() error {
	select {
	case <-r.node.Ready():
		return nil
	case <-r.done:
		return r.err
	case <-time.After(testenv.Timeout):
		return context.DeadlineExceeded
	}
}

// get returns status 0 if nothing answers. Like a platform's probe, it verifies no certificate.
func (r *replica) get(path, token string) (status int, body string) {
	req, _ := http.NewRequestWithContext(r.t.Context(), http.MethodGet, "https://"+r.cfg.Advertise+path, nil)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	answer, err := client.Do(req)
	if err != nil {
		return 0, ""
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(text)
}

func (r *replica) awaitText(path, token, text string) {
	r.t.Helper()
	testenv.Eventually(r.t, path+" shows "+text, func() bool {
		status, body := r.get(path, token)
		return status == http.StatusOK && strings.Contains(body, text)
	})
}

// probes reports whether the master's port and the node's handler both answer with only that status.
func (r *replica) probes(path string, want int) bool {
	w := httptest.NewRecorder()
	r.node.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	status, body := r.get(path, "")
	return status == want && w.Code == want && body+w.Body.String() == ""
}

func (r *replica) token(spec pki.TokenSpec) string {
	token, err := meros.CreateToken(bounded(r.t), r.node, spec)
	require.NoError(r.t, err)
	return token.Token
}

func (r *replica) raftID() string {
	id, err := election.ReadIdentity(filepath.Join(r.cfg.Dir, "master"))
	require.NoError(r.t, err)
	return id.Node
}

var adminToken = pki.TokenSpec{Principal: "admin", Groups: []string{access.GroupAdmin}}

func bounded(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
	t.Cleanup(cancel)
	return ctx
}

func (all replicas) start() replicas {
	for _, r := range slices.Backward(all) {
		r.start()
	}
	for _, r := range all {
		require.NoError(r.t, r.outcome())
	}
	return all
}

func (all replicas) leader() (leader *master.Master) {
	testenv.Eventually(all[0].t, "a master leads", func() bool {
		return slices.ContainsFunc(all, func(r *replica) (leads bool) {
			if leader = r.node.Master(); leader != nil {
				_, leads = leader.Leading()
			}
			return leads
		})
	})
	return leader
}

func TestReplicas_FormASecuredCluster(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	all := newReplicas(t)
	for _, r := range all {
		r.cfg.NoSlave, r.cfg.Slave.Isolators = false, []string{"process"}
	}
	all.start()
	words, err := countWords.Call(bounded(t), all[1].jobs, "job", "one two")
	require.NoError(t, err)
	require.Equal(t, 2, words)

	for _, r := range all {
		testenv.Eventually(t, "ready", func() bool { return r.probes("/ready", http.StatusOK) })
		status, _ := r.get("/slaves", "")
		require.Equal(t, http.StatusUnauthorized, status)
		r.awaitText("/slaves", r.token(adminToken), `"hostname":"127.0.0.1"`)
		require.NotContains(t, r.logged(), firstSecret)
	}
	join := all[2].token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}})
	creds, err := pki.Open(bounded(t), pki.Config{Dir: t.TempDir(), Token: join, Address: "127.0.0.1:1"})
	require.NoError(t, err)
	require.NoError(t, run(t, newNode(t, meros.Config{NoMaster: true, Credentials: creds}))())
}

func TestReplicas_ConfigErrors(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*meros.Config){
		"has a secret of 5 bytes":     func(c *meros.Config) { c.Secret = "short" },
		"set only one":                func(c *meros.Config) { c.SecretFile = "f" },
		"a worker joins with a token": func(c *meros.Config) { c.NoMaster = true },
		"use the built-in one":        func(c *meros.Config) { c.TLS = new(tls.Config) },
		"manage their membership":     func(c *meros.Config) { c.Raft.NodeID = "a" },
		"is required with a secret":   func(c *meros.Config) { c.Dir = "" },
		"must list the 1 to 9":        func(c *meros.Config) { c.Masters = nil },
		"must be one of Masters":      func(c *meros.Config) { c.Advertise = "" },
		"must not end in .meros":      func(c *meros.Config) { c.Masters = append(c.Masters, "a.meros:1") },
	} {
		cfg := meros.Config{Dir: "d", Secret: firstSecret, Masters: []string{"127.0.0.1:1"}, Advertise: "127.0.0.1:1"}
		change(&cfg)
		require.ErrorContains(t, cfg.Validate(), want)
	}
}

// A platform starts each replica only when the one before it is ready.
func TestReplicas_StartInOrder(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	for _, r := range all {
		r.start()
		testenv.Eventually(t, "ready", func() bool { return r.probes("/ready", http.StatusOK) })
	}
	all[0].awaitLog(all[1].cfg.Advertise + " does not answer")
	require.NoError(t, all[0].outcome())
}

// Each replica loses its directory while the secret is being changed.
func TestReplicas_LostDirectoriesAndANewSecret(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	for _, r := range all {
		r.cfg.NoSlave, r.cfg.Slave.Isolators = false, []string{"process"}
	}
	token := all.start()[0].token(adminToken)
	_, err := countWords.Call(bounded(t), all[0].jobs, "confirmed", "one")
	require.NoError(t, err)
	for _, r := range all {
		old := r.raftID()
		r.cfg.Secret = secondSecret + "\n" + firstSecret
		require.NoError(t, r.wipe().start().outcome())
		require.NotEqual(t, old, r.raftID())
	}
	_, err = all[0].jobs.Lookup(bounded(t), "confirmed")
	require.NoError(t, err)
	testenv.Eventually(t, "the lost certificates are revoked", func() bool {
		_, body := all[0].get("/ca", token)
		return strings.Count(body, `"revoked":true`) == 3
	})
	for _, r := range all {
		r.cfg.Secret = secondSecret
		require.NoError(t, r.stop().start().outcome())
	}
	all[2].cfg.Secret = firstSecret
	require.ErrorContains(t, all[2].wipe().start().outcome(), "has a different secret than "+all[0].cfg.Advertise)
	all[0].awaitText("/problems", token, "replica-refused")
}

func TestReplicas_ReportADifferentSecret(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t).start()
	all[2].cfg.Secret = secondSecret
	require.NoError(t, all[2].stop().start().outcome())
	all[0].awaitText("/problems", all[0].token(adminToken), "replica-differs")
}

func TestReplicas_AdmitNoUnlistedOrRemovedName(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t).start()
	unlisted := newReplicas(t)[0]
	unlisted.cfg.Masters = append(slices.Clone(all[0].cfg.Masters), unlisted.cfg.Advertise)
	unlisted.start()
	misnamed := newReplicas(t)[0]
	misnamed.cfg.Listen = misnamed.cfg.Advertise
	leader := all.leader()
	follower := all[slices.IndexFunc(all, func(r *replica) bool { return r.node.Master() != leader })]
	misnamed.cfg.Advertise, misnamed.cfg.Masters = follower.cfg.Advertise, follower.cfg.Masters
	misnamed.start().awaitLog("finds another process at")
	unlisted.awaitLog("in its list of masters")

	removed, rest := all[2].stop(), all[:2]
	require.NoError(t, rest.leader().RemoveMember(bounded(t), removed.raftID()))
	require.ErrorContains(t, removed.wipe().start().outcome(), "meros members --add "+removed.cfg.Advertise)
	all[0].awaitText("/problems", all[0].token(adminToken), "replica-missing")

	added, leader, ctx := make(chan error, 1), rest.leader(), bounded(t)
	go func() { added <- leader.AddMember(ctx, election.Peer{ID: "any", Address: removed.cfg.Advertise}) }()
	testenv.Eventually(t, "it is admitted again", func() bool { return removed.start().outcome() == nil })
	require.NoError(t, <-added)
}

func TestReplicas_WaitWithoutAQuorum(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t).start()
	token := all[0].token(adminToken)
	survivor := all[2]
	survivor.awaitText("/access/whoami", token, "admin")
	for _, r := range all {
		r.stop()
	}
	survivor.start()
	all[0].wipe().start()
	all[1].wipe().start()
	all[0].awaitLog("meros recover-quorum")
	for _, r := range all {
		require.True(t, r.probes("/health", http.StatusOK))
		require.True(t, r.probes("/ready", http.StatusServiceUnavailable))
		r.stop()
	}
	_, err := raft.RecoverQuorum(t.Context(), raft.Config{Dir: filepath.Join(survivor.cfg.Dir, "master")}, transport.TCP().Dial)
	require.NoError(t, err)
	all.start()[0].awaitText("/access/whoami", token, "admin")
}

func TestReplicas_KeepTheLogOfTheFirstName(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	for _, r := range all[:2] {
		require.NoError(t, run(t, newNode(t, meros.Config{Dir: r.cfg.Dir, Listen: r.cfg.Advertise, NoSlave: true}))())
	}
	id := all[0].raftID()
	require.ErrorContains(t, all[1].start().outcome(), "has a log but no credentials")
	all[1].wipe()
	all.start()[2].awaitText("/members", all[1].token(adminToken), id)
}

func TestReplicas_NeverReplaceAnAuthority(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	for _, asCommand := range []bool{false, true} {
		r := newReplicas(t)[0]
		r.cfg.Masters = r.cfg.Masters[:1]
		r.cfg.Raft.Dir = filepath.Join(r.cfg.Dir, "master")
		if asCommand {
			r.cfg.Dir = ""
		}
		r.start().token(pki.TokenSpec{Join: true, Principal: "a"}) // so the authority is stored
		require.NoError(t, os.RemoveAll(filepath.Join(r.stop().cfg.Raft.Dir, "pki")))
		require.ErrorContains(t, r.start().outcome(), "this cluster has had credentials")
	}
}

// The leader of two voters must not remove the second, or it would confirm writes alone.
func TestReplicas_NoReplacementWithoutAMajority(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	pair := newReplicas(t)[:2]
	for _, r := range pair {
		r.cfg.Masters = r.cfg.Masters[:2]
		r.cfg.Raft.HeartbeatTimeout = 4 * time.Second // the request arrives within the leader's lease
	}
	pair.start()[0].token(pki.TokenSpec{Join: true, Principal: "a"})
	leader := pair.leader()
	r := pair[slices.IndexFunc(pair, func(r *replica) bool { return r.node.Master() != leader })]
	old, kept := r.raftID(), filepath.Join(r.cfg.Dir, "pki")
	require.NoError(t, os.Rename(filepath.Join(r.stop().cfg.Dir, "master", "pki"), kept))
	require.NoError(t, os.RemoveAll(filepath.Join(r.cfg.Dir, "master")))
	var err error
	r.cfg.Credentials, err = pki.Open(t.Context(), pki.Config{Dir: kept})
	require.NoError(t, err)
	r.start()
	testenv.Eventually(t, "the leader steps down", func() bool {
		_, leads := leader.Leading()
		return !leads
	})
	members, err := leader.Members(t.Context())
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(members, func(m election.Member) bool { return m.ID == old }))
	require.NotEqual(t, old, r.raftID())
}

// A master without the secret returns from a lost directory with a new join token.
func TestReplicas_LostDirectoryWithAToken(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t).start()
	r := all[2]
	r.cfg.Secret, r.cfg.Listen = "", r.cfg.Advertise
	for range 2 { // an ID that followed from the address would repeat
		old := r.raftID()
		token := all[0].token(pki.TokenSpec{Join: true, Groups: []string{access.GroupMaster}})
		var err error
		r.wipe().cfg.Credentials, err = pki.Open(bounded(t), pki.Config{Dir: t.TempDir(), Token: token, Address: r.cfg.Advertise})
		require.NoError(t, err)
		r.start().awaitText("/ready", "", "")
		require.NotEqual(t, old, r.raftID())
	}
	r.awaitLog("its address is a member's")
}
