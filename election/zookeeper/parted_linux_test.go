package zookeeper

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// Three servers on hosts of their own, whose masters look on from the bridge and always reach all of them. First the server that leads the ensemble is
// parted from the other two, and goes on answering until it notices; then each is parted from each, so that nothing can be written.
func TestServersThatArePartedFromEachOther(t *testing.T) {
	t.Parallel()
	needsServer(t)
	if what := netns.Missing(); what != "" {
		t.Fatalf("missing prerequisite: %s", what)
	}
	addresses := map[string]string{}
	for i := range 3 {
		addresses[fmt.Sprint("z", i)] = fmt.Sprintf("10.78.0.%d", i+1)
	}
	n, err := netns.New(fmt.Sprintf("meros-zk-%d-", os.Getpid()), "10.78.0.254", addresses)
	t.Cleanup(func() { require.NoError(t, n.Close()) }) // after the servers
	require.NoError(t, err)
	o := zkserver.Options{Servers: 3}
	for i := range 3 {
		name := fmt.Sprint("z", i)
		o.Hosts = append(o.Hosts, zkserver.Host{IP: addresses[name], Do: n.Node(name).Do})
	}
	servers := startServers(t, o)
	part := func(one string, others ...string) []string {
		set := "{ " + strings.Join(others, ", ") + " }"
		return []string{"ip saddr " + one + " ip daddr " + set + " drop", "ip saddr " + set + " ip daddr " + one + " drop"}
	}
	f := startFleet(t, 3, func(int) Config {
		return Config{Address: url(servers, "/parted"), SessionTimeout: 3 * time.Second, Dial: func(ctx context.Context, address string) (c net.Conn, err error) {
			err = n.Bridge.Do(func() (err error) {
				var d net.Dialer
				c, err = d.DialContext(ctx, "tcp", address)
				return err
			})
			return c, err
		}}
	})
	f.say("all are together")

	leads := -1
	testenv.Eventually(t, "a server that leads the ensemble", func() bool {
		for i, s := range servers {
			if s.Leads() {
				leads = i
			}
		}
		return leads >= 0
	})
	all := []string{"10.78.0.1", "10.78.0.2", "10.78.0.3"}
	others := append(append([]string(nil), all[:leads]...), all[leads+1:]...)
	require.NoError(t, n.Filter(part(all[leads], others...)...))
	testenv.Eventually(t, "another server leads", func() bool { return servers[(leads+1)%3].Leads() || servers[(leads+2)%3].Leads() })
	f.say("without the server that led")
	require.NoError(t, n.Filter())
	servers[leads].ready()
	f.well()

	before := f.term.Reign()
	require.NoError(t, n.Filter(append(part(all[0], all[1:]...), part(all[1], all[2])...)...))
	f.over()
	for _, m := range f.members {
		testenv.Eventually(t, "nobody leads", func() bool { return m.present() == nil })
	}
	require.NoError(t, n.Filter())
	f.well()
	require.Greater(t, f.term.Reign(), before)
}
