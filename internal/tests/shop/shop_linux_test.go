//go:build integration

package shop

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

type cluster struct {
	*shopcluster.Cluster
	t *testing.T
}

// bridged is a web app on each slave's bridge that uses the shop's database, and a proxy to it.
const bridged = `
id: /bridged
apps:
  - id: web
    cmd: exec SHOP web :80 db.shop.meros:5432
    instances: 3
    constraints: [[hostname, UNIQUE]]
    cpus: 0.1
    mem: 64
    env: {VERSION: bridged}
    networks: [{mode: container/bridge}]
    container: {type: MESOS, portMappings: [{containerPort: 80, servicePort: 10081}]}
  - id: proxy
    cmd: exec SHOP proxy :80 http://web.bridged.meros
    cpus: 0.1
    mem: 64
    networks: [{mode: container/bridge}]
    container: {type: MESOS, portMappings: [{containerPort: 80, servicePort: 10082}]}
`

func TestShop(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "go", "ip", "nft", "unshare", "curl")
	started, err := shopcluster.Start(t.Context(), harness.New(t))
	require.NoError(t, err)
	c := cluster{started, t}
	_, err = c.Meros(t.Context(), strings.ReplaceAll(bridged, "SHOP", c.Shop), "apply", "--detach", "-")
	require.NoError(t, err)
	c.followManual()

	c.await("the apps on the bridge are available", func() bool {
		out, _ := c.Meros(t.Context(), "", "services")
		return regexp.MustCompile(`(?s)proxy.bridged.meros +1/1.*web.bridged.meros +3/3`).MatchString(out)
	})
	c.everyPortAnswers(shopcluster.Slaves...)
	c.onlyTheProxyIsPublic()
	_, err = c.Meros(t.Context(), `{"id": "/other", "cmd": "true", "portDefinitions": [{"port": 10080}]}`, "apply", "-")
	require.ErrorContains(t, err, "is 10080 for /other, must be a service port that no other app has")

	// The slave dies while no master leads, and comes back before any does.
	vip, err := shopcluster.Resolver(c.Host("s1"), "127.0.0.1").LookupIP(t.Context(), "ip4", "db.shop.meros.")
	require.NoError(t, err)
	open, err := shopcluster.Dial(c.Host("s1"), "tcp4", vip[0].String()+":5432")
	require.NoError(t, err)
	defer open.Close()
	for _, name := range append([]string{"s1"}, shopcluster.Masters...) {
		c.Kill(name)
	}
	require.Equal(t, 3, c.instances("s1", "web.shop"), "while the slave is down")
	load, err := c.StartLoad("s1", "http://web.shop.meros:8000/")
	require.NoError(t, err)
	defer load.Stop()
	c.await("tasks resolve names while their slave is down", func() bool { return load.Requests() > 0 })
	require.NoError(t, c.Run("s1"))
	c.await("s1 serves its ports at localhost again", func() bool {
		conn, err := shopcluster.Dial(c.Host("s1"), "tcp4", "127.0.0.1:10080")
		return err == nil && conn.Close() == nil
	})
	_, failed, why := load.Stop()
	require.Zero(t, failed, why)
	c.everyPortAnswers(shopcluster.Slaves...)
	require.NoError(t, open.SetDeadline(time.Now().Add(testenv.Timeout)))
	fmt.Fprintln(open, "visit")
	visit, err := bufio.NewReader(open).ReadString('\n')
	require.NoError(t, err)
	require.Regexp(t, `^\d+\n$`, visit)

	// A new leader that has not heard from s3 leaves its instance in the others' copies.
	c.Kill("s3")
	for _, name := range shopcluster.Masters {
		require.NoError(t, c.Run(name))
	}
	c.await("two slaves are back", func() bool {
		out, _ := c.Meros(t.Context(), "", "services", "web.bridged")
		return strings.Count(out, "bridged_web") == 2
	})
	require.Equal(t, 3, c.instances("s1", "web.bridged"))
	require.NoError(t, c.Run("s3"))
	c.await("s3 answers again", func() bool { return c.instances("s3", "web.bridged") == 3 })
	c.await("Marathon has found the new leader", func() bool {
		_, err := c.Meros(t.Context(), "", "apps")
		return err == nil
	})

	_, err = c.Meros(t.Context(), "", "apps", "scale", "/shop/db", "0")
	require.NoError(t, err)
	_, err = shopcluster.Dial(c.Host("s1"), "tcp4", vip[0].String()+":5432")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
}

// readManual returns docs/services.md in two parts, which need different clusters.
func readManual(t *testing.T) (shop, ingress string) {
	page, err := os.ReadFile("../../../docs/services.md")
	require.NoError(t, err)
	shop, ingress, found := strings.Cut(string(page), "\n## Publishing apps under host names\n")
	require.True(t, found)
	return shop, ingress
}

// followManual runs the commands of docs/services.md, with load on the shop during those after the first request.
func (c cluster) followManual() {
	t := c.t
	page, _ := readManual(t)
	require.NoError(t, os.MkdirAll(filepath.Join(c.Dir, "examples/shop"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(c.Dir, "examples/shop/shop.yaml"), []byte(c.ShopYAML), 0o644))
	var load *shopcluster.Load
	var answers []string
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, -1) {
		for line := range strings.Lines(block[1]) {
			if strings.Contains(line, "go build") { // the cluster has built it
				continue
			}
			out, err := c.Shell(t.Context(), strings.NewReplacer("localhost", shopcluster.IP("s2"), "/usr/local/bin/shop", c.Shop).Replace(line))
			require.NoError(t, err)
			t.Logf("%s%s", line, out)
			if !strings.HasPrefix(line, "curl") {
				continue
			}
			if answers = append(answers, strings.Split(out, ":")[0]); load == nil {
				load, err = c.StartLoad("s1", "http://web.shop.meros:8000/")
				require.NoError(t, err)
				defer load.Stop()
			}
		}
	}
	require.Equal(t, []string{"web v1", "web v2"}, answers)
	requests, failed, why := load.Stop()
	require.Positive(t, requests)
	require.Zero(t, failed, why)
}

func (c cluster) await(what string, holds func() bool) {
	c.t.Helper()
	require.NoError(c.t, shopcluster.Await(c.t.Context(), what, holds))
}

// instances counts a name's SRV records on a slave, as another host sees them.
func (c cluster) instances(slave, name string) int {
	_, records, _ := shopcluster.Resolver(c.Outside, shopcluster.IP(slave)).LookupSRV(c.t.Context(), "", "", name+".meros.")
	return len(records)
}

// everyPortAnswers asks often enough to reach instances on every slave: from another host, and
// from the slave's own loopback.
func (c cluster) everyPortAnswers(slaves ...string) {
	c.t.Helper()
	for _, slave := range slaves {
		for port, want := range map[string]string{"10080": "web v2: visit", "10081": "web bridged: visit", "10082": "web bridged: visit"} {
			for range 15 {
				require.Contains(c.t, c.get(c.Outside, net.JoinHostPort(shopcluster.IP(slave), port)), want, "%s:%s", slave, port)
			}
			require.Contains(c.t, c.get(c.Host(slave), "127.0.0.1:"+port), want, "localhost:%s on %s", port, slave)
		}
	}
}

// onlyTheProxyIsPublic gives s1 an address at which it does not listen.
func (c cluster) onlyTheProxyIsPublic() {
	c.t.Helper()
	public := netip.MustParseAddr(shopcluster.IP("s1")).As4()
	public[3] = 200
	ip := netip.AddrFrom4(public).String()
	require.NoError(c.t, c.Host("s1").Do(exec.Command("ip", "address", "add", ip+"/32", "dev", "lo").Run))

	require.Contains(c.t, c.get(c.Outside, ip+":10080"), "web v2: visit")
	for _, port := range []string{"5432", "8000", "10081"} {
		_, err := shopcluster.Dial(c.Outside, "tcp4", ip+":"+port)
		require.ErrorIs(c.t, err, syscall.ECONNREFUSED, port)
	}
	require.Contains(c.t, c.get(c.Outside, shopcluster.IP("s1")+":8000"), "web v2: visit")
}

func (c cluster) get(from netns.Space, address string) string {
	conn, err := shopcluster.Dial(from, "tcp4", address)
	require.NoError(c.t, err)
	defer conn.Close()
	require.NoError(c.t, conn.SetDeadline(time.Now().Add(testenv.Timeout)))
	fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(c.t, err, address)
	body, err := io.ReadAll(answer.Body)
	require.NoError(c.t, err)
	return string(body)
}
