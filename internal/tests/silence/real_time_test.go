//go:build integration && linux

package silence

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/image/registry"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/slave"
)

var soak = flag.Bool("soak", false, "play every moment of the stories in real time, not only the sample")

// programsVariable names the directory for the stories' programs. It is set only in the child.
const programsVariable = "TEST_SILENCE_PROGRAMS"

func TestMain(m *testing.M) {
	image.UseRegistry(registry.Open)
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// TestRealTime plays all its stories at once, since they mostly wait. It does so in a child with mounts
// of its own: no other process may meet them, and none outlives a crash.
func TestRealTime(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	if os.Getenv(programsVariable) == "" {
		programs := t.TempDir()
		child := testenv.Child(programsVariable+"="+programs, "PATH="+programs+":"+os.Getenv("PATH"))
		child.Args = []string{child.Args[0], "-test.run=" + childPattern(), "-test.timeout=6m", "-test.v", fmt.Sprint("-soak=", *soak)}
		child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
		out, err := child.CombinedOutput()
		t.Logf("%s", out)
		require.NoError(t, err)
		return
	}
	testenv.ExitWithParent()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: dialNameServer}

	var all sync.WaitGroup
	defer all.Wait()
	for _, d := range dependencies {
		for _, at := range moments {
			if d.real == nil || !*soak && !slices.Contains(d.sample, at) {
				continue
			}
			all.Go(func() {
				t.Run(d.name+"/"+string(at), func(t *testing.T) {
					w := newRealWorld(t)
					w.at = at
					start := d.real(w)
					play(t, d, at, w.peer, start)
				})
			})
		}
	}
}

// childPattern passes on which stories -run selects.
func childPattern() string {
	_, stories, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	return "^TestRealTime$/" + stories
}

func newRealWorld(t *testing.T) *world {
	port, err := ports.Keep()
	require.NoError(t, err)
	t.Cleanup(port.Free)
	return newWorld(t, synccluster.MemoryDir(t), port.Address())
}

// serveReally returns the address of a new HTTP server.
func (w *world) serveReally(handler http.Handler) string {
	server := httptest.NewServer(handler)
	w.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// commandLine returns a function that starts meros master, each time with the same directory.
func (w *world) commandLine(flags ...string) (start func() (_ *client.Client, stop func())) {
	args := append([]string{"master", "--listen", w.address, "--work-dir", w.dir}, flags...)
	leader := w.newClient(w.address)
	return func() (*client.Client, func()) {
		root := cli.RootFor(args)
		root.SetArgs(args)
		root.SetOut(w.output)
		root.SetErr(w.output)
		p := synccluster.Start(context.Background(), root.ExecuteContext)
		assert.Eventually(w, func() bool {
			_, err := leader.Problems(context.Background())
			return err == nil
		}, time.Minute, 100*time.Millisecond)
		return leader, sync.OnceFunc(func() { assert.NoError(w, p.Stop()) })
	}
}

func silentZooKeeper(w *world) func() user {
	servers, err := zkserver.Start(zkserver.Options{Dir: synccluster.MemoryDir(w.T)})
	require.NoError(w, err)
	w.Cleanup(func() { zkserver.Close(servers) })

	start := w.commandLine("--zk", "zk://"+w.behindProxy(servers[0].Address)+"/meros")
	return func() user {
		leader, stop := start()
		return user{stop: stop, leader: leader, work: setWeight(leader)}
	}
}
