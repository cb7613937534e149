package tasknet

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// newBareNetwork serves no names, and so leaves the host's network alone.
func newBareNetwork(t *testing.T) *Network {
	n := new(Network)
	require.NoError(t, n.Open(t.Context(), Env{WorkDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}))
	return n
}

// Removing the earlier run's rules would open the task's ports to every host.
func TestPrivateIsolator_RefusesToRecoverAPrivateTaskWithoutAFilter(t *testing.T) {
	t.Setenv("PATH", "") // so that no failure reaches the host's nft
	n := newBareNetwork(t)
	require.Empty(t, n.WithIsolators(nil))

	require.NoError(t, os.WriteFile(n.filterConfig().File, []byte("{}"), 0o600))
	chain := n.WithIsolators(nil)
	require.Len(t, chain, 1)
	running := []isolation.Recovered{
		{Spec: &isolation.Spec{Container: "1", Task: "web"}},
		{Spec: &isolation.Spec{Container: "2", Task: "db", Access: offer.AccessTenant}},
	}
	require.ErrorContains(t, chain[0].(*privateIsolator).Recover(t.Context(), running), "task db is a private service")
	require.FileExists(t, n.filterConfig().File)
}

func TestContainerOf_GuardsThePortsOfPrivateTasksOnly(t *testing.T) {
	ports, err := resource.Parse("ports:[31000-31001]")
	require.NoError(t, err)
	both := []uint16{31000, 31001}
	for access, want := range map[offer.ServiceAccess][]uint16{offer.AccessDefault: nil, offer.AccessAnyone: nil, offer.AccessCluster: both, offer.AccessTenant: both} {
		got := containerOf(&isolation.Spec{Role: "team", Access: access, Resources: ports})
		require.Equal(t, services.Container{Role: "team", Access: access, Ports: want}, got)
	}
}

func TestFilterConfig_NamesTheSlavesBridge(t *testing.T) {
	n := newBareNetwork(t)
	require.Empty(t, n.filterConfig().Bridge)
	n.env.Services.Bridge = netip.MustParsePrefix("10.88.0.0/16")
	require.Equal(t, "mb-"+n.filterConfig().Name, n.filterConfig().Bridge)
	n.env.BridgeName = "own"
	require.Equal(t, "mb-own", n.filterConfig().Bridge)
}

// A fakeBridge has one entry of lacks for each look at it.
type fakeBridge struct {
	isolation.Isolator
	lacks    [][]string
	restores int
}

func (b *fakeBridge) FirewallCommands() (lacks []string) {
	if len(b.lacks) > 0 {
		lacks, b.lacks = b.lacks[0], b.lacks[1:]
	}
	return lacks
}

func (b *fakeBridge) RestoreRules(context.Context) (bool, error) {
	b.restores++
	return false, errors.New("nft is busy")
}

func TestWatchFirewall_ReportsEachChangeWithWholeCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		short, long := []string{"one", "two"}, []string{strings.Repeat("x", offer.MaxProblemText)}
		n := newBareNetwork(t)
		n.FindIsolators(isolation.Chain{&fakeBridge{lacks: [][]string{nil, short, short, long}}})
		var advice []string
		n.env.Report = func(events ...slavecore.Event) {
			advice = append(advice, events[0].(slavecore.SetProblem).Problem.Advice)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 10*firewallCheckEvery)
		defer cancel()
		n.WatchFirewall(ctx)
		const cleared = ""
		require.Equal(t, []string{"On its host, run: one && two", "Run the commands in its log.", cleared}, advice)
	})
}

func TestWatchBridge_KeepsTryingAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, bridge := newBareNetwork(t), new(fakeBridge)
		n.FindIsolators(isolation.Chain{bridge})

		ctx, cancel := context.WithTimeout(t.Context(), 3*bridgeCheckEvery+time.Second)
		defer cancel()
		n.WatchBridge(ctx)
		require.GreaterOrEqual(t, bridge.restores, 3)
	})
}
