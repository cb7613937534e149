//go:build integration

package main

import (
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const (
	worker = 3 // the nodes before it are the replicas
	nobody = 65534
)

// A cluster is four processes of the example, none of them root's. They share no directory.
type cluster struct {
	*harness.Cluster
	client
	listen, api, ports [worker + 1]string
	nodes              [worker + 1]*proc.Process
	token              string
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{Cluster: harness.New(t)}
	c.client = client{t: t, addresses: c.api[:worker]}
	self, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, harness.Install(self, c.Path("first")))
	require.NoError(t, harness.Install(self, c.Path("second")))
	harness.MustOutput(t, exec.Command("sh", "-c", `printf %s "$1" >>"$2"`, "sh", releaseMark, c.Path("second")))

	secret := rand.Text() + rand.Text()
	for i := range c.nodes {
		c.listen[i] = fmt.Sprintf("127.0.0.%d:%s", i+1, freePort(t))
		c.api[i] = harness.Address(t)
		c.ports[i] = fmt.Sprintf("[%[1]s-%[1]s,%[2]s-%[2]s,%[3]s-%[3]s]", freePort(t), freePort(t), freePort(t))
		require.NoError(t, os.Mkdir(c.home(i, ""), 0o700))
		require.NoError(t, os.WriteFile(c.home(i, "secret"), []byte(secret), 0o600))
		if os.Geteuid() == 0 {
			require.NoError(t, os.Chown(c.home(i, ""), nobody, nobody))
			require.NoError(t, os.Chown(c.home(i, "secret"), nobody, nobody))
		}
	}

	for i := range worker {
		c.start(i, "first")
	}
	testenv.Eventually(t, "a token for workers", func() bool {
		token, _ := os.ReadFile(c.home(0, "token"))
		c.token = string(token)
		return c.token != ""
	})
	c.start(worker, "first")
	c.awaitReady()
	return c
}

func freePort(t *testing.T) string {
	_, port, err := net.SplitHostPort(harness.Address(t))
	require.NoError(t, err)
	return port
}

func (c *cluster) home(i int, name string) string { return c.Path(fmt.Sprint("home-", i), name) }

func (c *cluster) start(i int, release string) {
	cmd := exec.Command(c.Path(release), "-dir", c.home(i, "node"), "-listen", c.listen[i], "-http", c.api[i],
		"-resources", "cpus:2;mem:1024;ports:"+c.ports[i])
	cmd.Dir = c.home(i, "")
	cmd.Env = []string{roleVariable + "=node", testenv.ParentEnv(), "PATH=" + os.Getenv("PATH"), "TMPDIR=" + cmd.Dir}
	if i == worker {
		cmd.Args, cmd.Env = append(cmd.Args, "-worker"), append(cmd.Env, "JOIN_TOKEN="+c.token)
	} else {
		cmd.Args = append(cmd.Args, "-replicas", strings.Join(c.listen[:worker], " "), "-secret-file", c.home(i, "secret"))
	}
	if i == 0 {
		cmd.Args = append(cmd.Args, "-write-token", c.home(i, "token"))
	}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	c.nodes[i] = c.MustStart(c.t, fmt.Sprint(i), harness.Local, cmd)
}

func (c *cluster) get(i int, path string) (status int, answer string) {
	return sendOnce(c.t.Context(), http.MethodGet, "http://"+c.api[i]+path, "")
}

func (c *cluster) awaitReady() {
	for i := range c.nodes {
		testenv.Eventually(c.t, fmt.Sprint("node ", i, " is ready"), func() bool {
			require.True(c.t, c.nodes[i].Running(), "node %d has exited", i)
			status, _ := c.get(i, "/ready")
			return status == http.StatusOK
		})
	}
}

// nodeWithMetric returns the replica whose metrics have a line.
func (c *cluster) nodeWithMetric(line string) (found int) {
	testenv.Eventually(c.t, "a replica has "+line, func() bool {
		for found = range worker {
			if _, metrics := c.get(found, "/metrics"); strings.Contains(metrics, "\n"+line+"\n") {
				return true
			}
		}
		return false
	})
	return found
}

// A ledger has the orders that the shop has accepted, and the poster that each customer has received.
type ledger struct {
	c         *cluster
	mu        sync.Mutex
	posters   map[int]string // by order; empty until it is delivered
	delivered atomic.Int64
}

func posterOf(order int) Poster {
	return Poster{Customer: fmt.Sprint("customer-", order), Width: 20 + order%20, Height: 9}
}

func captionOf(order int) string { return fmt.Sprint("caption of order ", order) }

func pathOf(order int) string { return fmt.Sprint("/posters/order-", order) }

func (l *ledger) record(order int, poster string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.posters[order] = poster
}

func (l *ledger) place(order int) {
	p := posterOf(order)
	l.c.must(order, http.MethodPut, fmt.Sprintf("%s?customer=%s&width=%d&height=%d", pathOf(order), p.Customer, p.Width, p.Height), captionOf(order))
	l.record(order, "")
}

// collect approves an order and downloads its poster, each at another replica than took the order.
func (l *ledger) collect(order int) string {
	l.c.must(order+1, http.MethodPut, pathOf(order)+"/approval", "")
	poster := l.c.must(order+2, http.MethodGet, pathOf(order), "")
	l.record(order, poster)
	l.delivered.Add(1)
	return poster
}

var printed = regexp.MustCompile(`^((?s).*\n)(caption.*)\n-- (\w+) edition, print (\w+)\n$`)

func pictureOf(t *testing.T, order int, shades string) string {
	p := posterOf(order)
	picture, err := strip.RunInline(t.Context(), nil, "", Strip{Poster: p, To: p.Height, Shades: shades})
	require.NoError(t, err)
	return picture
}

// check requires for each order one print of its own, in one style, which every replica still serves.
func (l *ledger) check(t *testing.T) {
	serials := map[string]bool{}
	for order, poster := range l.posters {
		parts := printed.FindStringSubmatch(poster)
		require.NotNil(t, parts, "order %d: %s", order, poster)
		picture, caption, serial := parts[1], parts[2], parts[4]
		assert.Contains(t, []string{pictureOf(t, order, ""), pictureOf(t, order, secondStyle)}, picture, "order %d", order)
		assert.Equal(t, captionOf(order), caption)
		serials[serial] = true

		l.c.must(order, http.MethodPut, pathOf(order)+"/approval", "") // a repeat changes nothing
		for replica := range worker {
			assert.Equal(t, poster, l.c.must(replica, http.MethodGet, pathOf(order), ""), "order %d at replica %d", order, replica)
		}
	}
	assert.Len(t, serials, len(l.posters))
}

// While customers keep ordering, the leading master is killed, and then every node gets a second release.
func TestShop_SurvivesFailoverAndDeploy(t *testing.T) {
	testenv.Integration(t)
	c := startCluster(t)
	book := &ledger{c: c, posters: map[int]string{}}

	const undecided = 0 // this order waits for its approval through it all
	book.place(undecided)
	require.Contains(t, c.must(0, http.MethodGet, pathOf(undecided)+"/progress", ""), proofNote)

	var next atomic.Int64
	var closed atomic.Bool
	var customers sync.WaitGroup
	closeShop := func() {
		closed.Store(true)
		customers.Wait()
	}
	defer closeShop()
	addCustomer := func() {
		customers.Go(func() {
			for !closed.Load() && !t.Failed() {
				order := int(next.Add(1))
				book.place(order)
				book.collect(order)
			}
		})
	}
	awaitDeliveries := func(when string) {
		goal := book.delivered.Load() + 8
		testenv.Eventually(t, "posters are delivered "+when, func() bool { return book.delivered.Load() >= goal || t.Failed() })
		require.False(t, t.Failed(), when)
	}
	for range 3 {
		addCustomer()
	}
	awaitDeliveries("at the start")

	leader := c.nodeWithMetric("meros_master_leading 1")
	c.nodes[leader].Kill()
	addCustomer() // the others may wait for a step on the dead node
	awaitDeliveries("without the leader")
	c.start(leader, "first")
	c.awaitReady()

	for i := worker; i >= 0; i-- {
		require.NoError(t, c.nodes[i].Signal(syscall.SIGTERM))
		require.NoError(t, c.nodes[i].AwaitExit(testenv.Timeout))
		c.start(i, "second")
		c.awaitReady()
		awaitDeliveries(fmt.Sprint("after the deploy to node ", i))
	}
	closeShop()

	testenv.Eventually(t, "a poster is of the second release, in its style and from its press", func() bool {
		order := int(next.Add(1))
		book.place(order)
		poster := book.collect(order)
		return strings.HasPrefix(poster, pictureOf(t, order, secondStyle)) && strings.Contains(poster, "second edition") || t.Failed()
	})
	assert.Contains(t, book.collect(undecided), pictureOf(t, undecided, ""), "the strips of the first release stand")
	book.check(t)

	_, metrics := c.get(worker, "/metrics")
	assert.Regexp(t, `\nmeros_slave_containers_started_total [1-9]`, metrics, "the worker runs tasks")
	assert.Regexp(t, `INFO printed function=print job=order-\d+:print .* bytes=\d+`, c.allLogs())
	t.Logf("%d orders", len(book.posters))
}

func (c *cluster) allLogs() (all string) {
	for i := range c.nodes {
		text, err := os.ReadFile(c.Log(fmt.Sprint(i)))
		require.NoError(c.t, err)
		all += string(text)
	}
	return all
}
