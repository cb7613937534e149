package synccluster

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// A stallingElector is a custom elector whose master can be kept from applying entries.
type stallingElector struct {
	*raft.Elector
	stalled *atomic.Bool
}

func (e stallingElector) Run(ctx context.Context, env election.Env) error {
	env.StateMachine = stallingState{env.StateMachine, ctx, e.stalled}
	return e.Elector.Run(ctx, env)
}

type stallingState struct {
	election.StateMachine
	ctx     context.Context
	stalled *atomic.Bool
}

func (s stallingState) Apply(index uint64, entry []byte) (any, error) {
	for s.stalled.Load() && s.ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	return s.StateMachine.Apply(index, entry)
}

// An accessCluster is three masters without TLS, each of which hosts a framework's API.
type accessCluster struct {
	*synccluster.Cluster
	t                *testing.T
	network          *memtransport.Network
	stalled          [3]atomic.Bool
	leader, follower int
}

func withAccessCluster(t *testing.T, authenticator access.Authenticator, test func(*testing.T, *accessCluster)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		c := &accessCluster{Cluster: synccluster.New(t, network, synccluster.MemoryDir), t: t, network: network}
		c.NewMaster = func(i int, cfg master.Config) (*master.Master, error) {
			cfg.Election = stallingElector{c.Electors[i], &c.stalled[i]}
			cfg.Services = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
			cfg.Authenticator = authenticator
			return master.New(cfg)
		}
		c.StartAll()
		defer c.StopAll()
		c.leader = c.Leader()
		c.follower = (c.leader + 1) % 3
		time.Sleep(10 * time.Second) // until the log has the level of policies
		test(t, c)
	})
}

// enforce stores a policy, and returns an admin's token that every master has.
func (c *accessCluster) enforce() pki.Token {
	require.NoError(c.t, c.Masters[c.leader].SetPolicy(c.t.Context(), access.Initial()))
	return c.newAdmin()
}

func (c *accessCluster) newAdmin() pki.Token {
	token, err := c.Masters[c.leader].CreateToken(c.t.Context(), pki.TokenSpec{Principal: "ann", Groups: []string{access.GroupAdmin}})
	require.NoError(c.t, err)
	time.Sleep(time.Second)
	return token
}

// status sends a request, such as "GET /ready", to the follower's mounted handler.
func (c *accessCluster) status(request, token string) int {
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequest(method, path, strings.NewReader(`{"principal":"eve","groups":["admin"]}`))
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	c.Masters[c.follower].Handler().ServeHTTP(w, r)
	return w.Code
}

func (c *accessCluster) loseQuorum() {
	for i := range c.Masters {
		if i != c.follower {
			c.Stop(i)
		}
	}
}

func TestAccess_LeaderChecksAForwardedTokenAgain(t *testing.T) {
	withAccessCluster(t, nil, func(t *testing.T, c *accessCluster) {
		revoked, valid := c.enforce(), c.newAdmin()
		c.stalled[c.follower].Store(true)
		require.NoError(t, c.Masters[c.leader].RevokeToken(t.Context(), revoked.ID))

		require.Equal(t, http.StatusUnauthorized, c.status("POST /access/tokens", revoked.Token))
		require.Equal(t, http.StatusOK, c.status("GET /access/tokens", valid.Token))
	})
}

// The program's credential may even look like one of the cluster's tokens.
func TestAccess_ForwardingKeepsThePrincipalsOfAnAuthenticator(t *testing.T) {
	own := access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
		credential, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer own:")
		if !ok {
			return access.Principal{}, nil
		}
		return access.Principal{Name: "bob", Groups: []string{access.GroupAdmin}, Credential: credential}, nil
	})
	withAccessCluster(t, own, func(t *testing.T, c *accessCluster) {
		c.enforce()
		for _, credential := range []string{"", "password", "token 7", "token 0123456789abcdef", "certificate 1f"} {
			require.Equal(t, http.StatusOK, c.status("GET /access/tokens", "own:"+credential), credential)
		}
	})
}

func TestAccess_RestartedFollowerWaitsUntilItHasCaughtUp(t *testing.T) {
	withAccessCluster(t, nil, func(t *testing.T, c *accessCluster) {
		valid := c.enforce()
		c.Stop(c.follower)
		c.stalled[c.follower].Store(true)
		c.Start(c.follower)

		for range 20 {
			require.Equal(t, http.StatusServiceUnavailable, c.status("GET /service/x/", ""))
			require.Equal(t, http.StatusServiceUnavailable, c.status("GET /access/tokens", valid.Token))
			require.Equal(t, http.StatusServiceUnavailable, c.status("GET /ready", ""))
			require.Equal(t, http.StatusOK, c.status("GET /health", ""))
			time.Sleep(time.Second)
		}
		require.Equal(t, http.StatusServiceUnavailable, c.status("GET /metrics", ""), "the leader has said that there is a policy")

		c.stalled[c.follower].Store(false)
		time.Sleep(time.Second)
		require.Equal(t, http.StatusUnauthorized, c.status("GET /service/x/", ""))
		require.Equal(t, http.StatusOK, c.status("GET /access/tokens", valid.Token))
		require.Equal(t, http.StatusOK, c.status("GET /ready", ""))
	})
}

func TestAccess_WithoutAPolicyAFollowerNeedNotCatchUp(t *testing.T) {
	withAccessCluster(t, nil, func(t *testing.T, c *accessCluster) {
		c.Stop(c.follower)
		c.stalled[c.follower].Store(true)
		c.Start(c.follower)
		time.Sleep(15 * time.Second)
		require.Equal(t, http.StatusOK, c.status("GET /service/x/", ""))

		c.enforce()
		time.Sleep(5 * time.Second)
		require.Equal(t, http.StatusServiceUnavailable, c.status("GET /service/x/", ""))
	})
}

func TestAccess_FollowerThatMissesTheFirstPolicyAdmitsNobody(t *testing.T) {
	withAccessCluster(t, nil, func(t *testing.T, c *accessCluster) {
		require.Equal(t, http.StatusOK, c.status("GET /service/x/", ""))
		c.stalled[c.follower].Store(true)
		c.enforce()
		time.Sleep(3 * time.Second)
		require.Equal(t, http.StatusServiceUnavailable, c.status("GET /service/x/", ""))
	})
}

func TestAccess_LaggingFollowerClosesFrameworksToTokens(t *testing.T) {
	withAccessCluster(t, nil, func(t *testing.T, c *accessCluster) {
		revoked, valid := c.enforce(), c.newAdmin()
		c.stalled[c.follower].Store(true)
		require.NoError(t, c.Masters[c.leader].RevokeToken(t.Context(), revoked.ID))
		time.Sleep(10 * time.Second)
		require.Equal(t, http.StatusServiceUnavailable, c.status("POST /service/x/", revoked.Token))

		c.stalled[c.follower].Store(false)
		time.Sleep(time.Second)
		require.Equal(t, http.StatusUnauthorized, c.status("POST /service/x/", revoked.Token))
		require.Equal(t, http.StatusOK, c.status("POST /service/x/", valid.Token))
	})
}

// The follower is behind for a moment, and then hears nothing more.
func TestAccess_LostQuorumClosesNothing(t *testing.T) {
	withAccessCluster(t, nil, func(t *testing.T, c *accessCluster) {
		valid := c.enforce()
		c.stalled[c.follower].Store(true)
		c.newAdmin()
		time.Sleep(2 * time.Second)
		c.loseQuorum()

		time.Sleep(time.Minute)
		for _, request := range []string{"GET /service/x/", "GET /metrics", "GET /problems"} {
			require.Equal(t, http.StatusOK, c.status(request, valid.Token), request)
		}
	})
}

func TestAccess_NonVoterCatchesUp(t *testing.T) {
	withAccessCluster(t, nil, func(t *testing.T, c *accessCluster) {
		valid := c.enforce()
		leader := c.Masters[c.leader]
		c.Stop(c.follower)
		require.NoError(t, leader.RemoveMember(t.Context(), c.Peers[c.follower].ID))

		elector, err := raft.New(raft.Config{Dir: synccluster.MemoryDir(t), NodeID: "observer", Join: true})
		require.NoError(t, err)
		observer, stop := synccluster.RunMaster(t, master.Config{Election: elector, Listen: "m4:5050", Network: c.network.From("m4")})
		defer stop()
		c.Masters[c.follower] = observer
		require.Equal(t, http.StatusServiceUnavailable, c.status("GET /access/tokens", ""))

		require.NoError(t, leader.AddNonVoter(t.Context(), election.Peer{ID: "observer", Address: "m4:5050"}))
		time.Sleep(5 * time.Second)
		require.Equal(t, http.StatusUnauthorized, c.status("GET /access/tokens", ""))
		require.Equal(t, http.StatusOK, c.status("GET /access/tokens", valid.Token))
	})
}
