//go:build integration

package careless

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func captureDefaultLog(t *testing.T) *harness.Buffer {
	var log harness.Buffer
	previous := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(func() { slog.SetDefault(previous) })
	return &log
}

func (h *host) runSlave(cfg slave.Config) {
	s, err := slave.New(cfg)
	require.NoError(h, err)
	h.run(s.Run)
}

func (h *host) runFramework(change func(*framework.Config)) {
	cfg := h.frameworkConfig()
	change(&cfg)
	h.run(func(ctx context.Context) error { return framework.Run(ctx, cfg, framework.Funcs{}) })
}

// A leaderlessDetector says why it has waited when it is interrupted, as ZooKeeper's does.
type leaderlessDetector struct{}

func (leaderlessDetector) Detect(ctx context.Context, _ election.Peer) (election.Peer, error) {
	<-ctx.Done()
	return election.Peer{}, fmt.Errorf("%w: nothing at /typo", ctx.Err())
}

// A stuckElector logs why it elects nobody, as ZooKeeper's does.
type stuckElector struct{ election.Elector }

func (stuckElector) Run(ctx context.Context, env election.Env) error {
	env.Logger.With("elector", "stuck").Warn("no server answers", "err", "the ensemble is down")
	<-ctx.Done()
	return nil
}

// A distantNetwork is in memory, but its peers seem to be on another host.
type distantNetwork struct{ network }

func (n distantNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := n.network.Dial(ctx, address)
	return distantConn{c}, err
}

type distantConn struct{ net.Conn }

func (distantConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5050} }

// A slave or framework without a logger says once why it has not started working.
func TestStartWarning(t *testing.T) {
	wrongPort := []string{"master:5051"}
	for name, c := range map[string]struct {
		want  string // empty for silence
		start func(*host)
	}{
		"slave with a wrong port": {"slave has not.*master:5051", func(h *host) {
			cfg := h.slaveConfig()
			cfg.Masters = wrongPort
			h.runSlave(cfg)
		}},
		"slave of a master that has lost its state": {"slave has not.*cluster", func(h *host) {
			cfg := h.slaveConfig()
			story{realTime: true, play: func(earlier *host) {
				earlier.startMaster()
				first := earlier.slaveConfig()
				first.WorkDir = cfg.WorkDir
				earlier.runSlave(first)
				earlier.pass(5 * time.Second)
			}}.run(h.T, "", "")
			h.runSlave(cfg)
		}},
		"slave without Insecure": {"slave has not.*plain text.*(?i:insecure)", func(h *host) {
			cfg := h.slaveConfig()
			cfg.Insecure = false
			cfg.Network = distantNetwork{network{h: h}}
			h.runSlave(cfg)
		}},
		"framework without Insecure": {"framework has not.*plain text.*(?i:insecure)", func(h *host) {
			h.runFramework(func(c *framework.Config) { c.Insecure, c.Network = false, distantNetwork{network{h: h}} })
		}},
		"node": {"slave has not.*master:5051", func(h *host) {
			cfg := meros.Config{NoMaster: true, Masters: wrongPort, Insecure: true, Slave: h.slaveConfig()}
			cfg.Slave.Masters = nil
			n, err := meros.New(cfg)
			require.NoError(h, err)
			h.run(n.Run)
		}},
		"framework of a node": {"framework has not.*careless.*master:5051", func(h *host) {
			n, err := meros.New(meros.Config{})
			require.NoError(h, err)
			h.runFramework(func(c *framework.Config) { c.Masters, c.Logger = wrongPort, n.Framework("careless").Logger })
		}},
		"framework whose detector waits": {"framework has not.*/typo", func(h *host) {
			h.runFramework(func(c *framework.Config) { c.Detector = leaderlessDetector{} })
		}},
		"master whose elector waits": {"master knows no leader.*ensemble is down", func(h *host) {
			m, err := master.New(master.Config{Election: stuckElector{election.Standalone()}, Listen: "master:5052", Network: network{h: h}, Insecure: true})
			require.NoError(h, err)
			h.run(m.Run)
		}},
		"store that is not bound": {"store.Bind", func(*host) { store.InCluster().List("", func([]store.Entry, error) {}) }},
		"controller that does not run": {"Node.Run must come first", func(h *host) {
			c, err := controller.New(controller.Kind[int, int]{Name: "a",
				Reconcile: func(*controller.Object[int, int], *controller.Pass) error { return nil }}, controller.Config{})
			require.NoError(h, err)
			h.run(func(ctx context.Context) error {
				_, err := c.Apply(ctx, "x", 1)
				assert.ErrorContains(h, err, "Node.Run must come first")
				return nil
			})
		}},
		"framework with a logger": {"", func(h *host) {
			h.runFramework(func(c *framework.Config) { c.Masters, c.Logger = wrongPort, slog.New(slog.DiscardHandler) })
		}},
		"slave, leader and standby that work": {"", func(h *host) {
			h.runSlave(h.slaveConfig())
			h.runFramework(func(c *framework.Config) { c.StandBy = true })
			h.runFramework(func(c *framework.Config) { c.StandBy = true })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			log := captureDefaultLog(t)
			h := story{play: func(h *host) {
				h.startMaster()
				c.start(h)
				h.pass(9 * time.Second)
				assert.Empty(h, log.String())
				h.pass(2 * time.Second)
				assert.Regexp(h, cmp.Or(c.want, "^$"), log.String())
				h.pass(20 * time.Second)
			}}.run(t, "", "")

			t.Log(log)
			assert.NoError(t, h.failure)
			assert.LessOrEqual(t, strings.Count(log.String(), "\n"), 1)
		})
	}
}

func TestMaster_AddrAndLeadership(t *testing.T) {
	m, err := master.New(master.Config{Election: election.Standalone(), Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	require.Empty(t, m.Addr())

	h := story{realTime: true, play: func(h *host) {
		h.run(m.Run)
		require.NoError(t, m.AwaitLeadership(h.ctx))
		require.NoError(t, m.SetWeight(h.ctx, "a", resource.Units(2)))
		require.Regexp(t, `^127.0.0.1:[1-9]`, m.Addr())
	}}.run(t, "", "")

	require.NoError(t, h.failure)
	require.ErrorContains(t, m.AwaitLeadership(t.Context()), "Run has returned")
}

func TestConfig_NamesCommonMistakes(t *testing.T) {
	for _, masters := range [][]string{{"zk://me:secret@a:2181/x"}, {"zk://a/x"}} {
		_, ofClient := client.New(client.Config{Masters: masters})
		for _, err := range []error{ofClient, meros.Config{Masters: masters}.Validate(), framework.Config{Name: "a", Masters: masters}.Validate(),
			slave.Config{WorkDir: "a", Masters: masters}.Validate()} {
			require.ErrorContains(t, err, "zookeeper.NewDetector")
			assert.NotContains(t, err.Error(), "secret")
		}
	}

	log := captureDefaultLog(t)
	_, err := framework.New(framework.Config{Name: "a", Masters: []string{"master:5050"}, FailoverTimeout: 3600}, framework.Funcs{})
	require.NoError(t, err)
	assert.Regexp(t, "lack its unit.*framework.Config.FailoverTimeout", log.String())
}

func TestNode_StopsForTheProgramsOwnErrors(t *testing.T) {
	for _, own := range []error{offer.Refuse(offer.ReasonFrameworkCompleted, "mine"), errors.Join(store.ErrFull, errors.New("mine"))} {
		n, err := meros.New(meros.Config{NoSlave: true})
		require.NoError(t, err)
		require.NoError(t, n.Register("a", func(context.Context, service.Env) error { return own }))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		assert.ErrorIs(t, n.Run(ctx), own)
		cancel()
	}
}
