package zookeeper

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// A partedEnsemble is three servers on hosts of their own. Masters look on from the bridge, and
// always reach all of them.
type partedEnsemble struct {
	network *netns.Network
	servers []*server
}

var serverIPs = []string{"10.78.0.1", "10.78.0.2", "10.78.0.3"}

func startPartedEnsemble(t *testing.T) partedEnsemble {
	needsServer(t)
	if what := netns.Missing(); what != "" {
		t.Fatalf("missing prerequisite: %s", what)
	}
	addresses := map[string]string{}
	for i, ip := range serverIPs {
		addresses[fmt.Sprint("z", i)] = ip
	}
	n, err := netns.New(fmt.Sprintf("meros-zk-%d-", os.Getpid()), "10.78.0.254", addresses)
	t.Cleanup(func() { require.NoError(t, n.Close()) }) // after the servers
	require.NoError(t, err)

	o := zkserver.Options{Servers: 3}
	for i, ip := range serverIPs {
		o.Hosts = append(o.Hosts, zkserver.Host{IP: ip, Do: n.Node(fmt.Sprint("z", i)).Do})
	}
	return partedEnsemble{n, startServers(t, o)}
}

func (e partedEnsemble) config(path string, servers ...*server) Config {
	dial := func(ctx context.Context, address string) (c net.Conn, err error) {
		err = e.network.Bridge.Do(func() (err error) {
			var d net.Dialer
			c, err = d.DialContext(ctx, "tcp", address)
			return err
		})
		return c, err
	}
	return Config{Address: url(servers, path), SessionTimeout: 3 * time.Second, Dial: dial}
}

func (e partedEnsemble) leader(t *testing.T) (leads int) {
	testenv.Eventually(t, "a server that leads the ensemble", func() bool {
		leads = slices.IndexFunc(e.servers, func(s *server) bool { return s.Leads() })
		return leads >= 0
	})
	return leads
}

// part returns the rules that cut server one off from the others.
func part(one int, others ...int) (rules []string) {
	for _, other := range others {
		a, b := serverIPs[one%3], serverIPs[other%3]
		rules = append(rules, "ip saddr "+a+" ip daddr "+b+" drop", "ip saddr "+b+" ip daddr "+a+" drop")
	}
	return rules
}

func TestServersThatArePartedFromEachOther(t *testing.T) {
	t.Parallel()
	e := startPartedEnsemble(t)
	t.Run("LeadingMastersServer", e.partLeadingMastersServer)
	t.Run("EnsemblesLeaderAndThenAll", e.partLeaderAndThenAll)
}

// A follower that is cut off answers reads for longer than the others keep its sessions.
func (e partedEnsemble) partLeadingMastersServer(t *testing.T) {
	leads := e.leader(t)
	follower := e.servers[(leads+1)%3]
	old := startMember(t, 0, e.config("/follower", follower)).next()
	heir := startMember(t, 1, e.config("/follower", e.servers[leads]))

	require.NoError(t, e.network.Filter(part(leads+1, leads, leads+2)...))
	heir.next()
	select {
	case <-old.Done():
	default:
		t.Error("two masters lead")
	}

	require.NoError(t, e.network.Filter())
	follower.ready()
}

// First the server that leads the ensemble is parted from the other two, and goes on answering until
// it notices; then each is parted from each, so that nothing can be written.
func (e partedEnsemble) partLeaderAndThenAll(t *testing.T) {
	n, servers := e.network, e.servers
	f := startFleet(t, 3, func(int) Config { return e.config("/parted", servers...) })
	f.say("all are together")

	leads := e.leader(t)
	require.NoError(t, n.Filter(part(leads, leads+1, leads+2)...))
	testenv.Eventually(t, "another server leads", func() bool { return servers[(leads+1)%3].Leads() || servers[(leads+2)%3].Leads() })
	f.say("without the server that led")
	require.NoError(t, n.Filter())
	servers[leads].ready()
	f.well()

	before := f.term.Reign()
	require.NoError(t, n.Filter(append(part(0, 1, 2), part(1, 2)...)...))
	f.over()
	for _, m := range f.members {
		testenv.Eventually(t, "nobody leads", func() bool { return m.present() == nil })
	}
	require.NoError(t, n.Filter())
	f.well()
	require.Greater(t, f.term.Reign(), before)
}
