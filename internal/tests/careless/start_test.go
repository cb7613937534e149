//go:build integration

package careless

import (
	"cmp"
	"context"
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
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/master"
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
