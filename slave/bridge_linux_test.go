//go:build integration

package slave

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/bridge"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The machine is one of the test's own, since the slave changes its network.
func TestATaskBehindItsMachineIsReachedAtThePortsThatLeadToIt(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	const apart = "MEROS_TEST_APART"
	if os.Getenv(apart) == "" {
		testenv.Programs(t, "nft")
		cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=2m")
		cmd.Env = append(os.Environ(), apart+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		runtime.LockOSThread() // the signal comes when the starting thread ends, which another test could cause
		defer runtime.UnlockOSThread()
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "--- PASS: "+t.Name())
		return
	}
	require.NoError(t, netns.LoopbackUp())
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	dir, layout := workDir(t), theImage(t)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Leave: true,
		Image: image.Config{Store: image.StoreConfig{Folders: []string{layout}}}, Bridge: bridge.Config{Subnet: netip.MustParsePrefix("10.99.0.0/24")}})
	<-s.Ready()
	task := offer.Task{ID: "t-1", SlaveID: "s-1", Function: "listen", Data: []byte("0.0.0.0:8080"), Resources: resource.Must("cpus:0.1;mem:32;ports:[31000-31000]"),
		Network: offer.NetworkBridge, Ports: []offer.PortMapping{{Host: 31000, Container: 8080}}}
	task.Health = soon(offer.HealthCheck{Check: often(offer.CheckTCP)})
	task.Health.Port, task.Health.Grace = 8080, offer.MaxCheckTime // it may take its time to listen
	m.send(launch(task))
	st := m.until("t-1", offer.ReasonTaskHealthCheckStatusUpdated)
	require.True(t, *st.Healthy, st.Message)
	c, err := net.DialTimeout("tcp", "127.0.0.1:31000", 10*time.Second)
	require.NoError(t, err)
	require.NoError(t, c.Close())

	lookup, err := os.ReadFile("/etc/resolv.conf")
	require.NoError(t, err)
	if strings.Contains(string(lookup), "nameserver 127.") {
		t.Log("this machine looks up names by itself, so that its file is not shown")
	} else {
		named := command("t-2", "cat /etc/resolv.conf")
		named.Network, named.Image = offer.NetworkBridge, &offer.Image{Reference: "layout:" + layout}
		m.send(launch(named))
		m.state("t-2", offer.Running)
		m.state("t-2", offer.Finished)
		require.Equal(t, string(lookup), stdoutOf(t, dir, "t-2"))
	}

	server := ofImage("t-3", "layout:"+layout, offer.Command{Shell: true, Value: "echo $HOST >&2", Environment: []offer.Variable{{Name: "HOST", Value: "here"}}})
	server.Network = offer.NetworkBridge
	m.send(launch(server))
	m.state("t-3", offer.Running)
	m.state("t-3", offer.Finished)
	stderr, err := os.ReadFile(filepath.Join(dir, "slaves/s-1/frameworks/f-1/tasks/t-3/stderr"))
	require.NoError(t, err)
	require.Regexp(t, `^meros: HOST is "here" instead of the image's "0.0.0.0".*\nhere\n$`, string(stderr))

	machine, err := os.Hostname()
	require.NoError(t, err)
	for id, c := range map[offer.TaskID]struct {
		image    *offer.Image
		hostname string
	}{"t-4": {}, "t-5": {image: server.Image}, "t-6": {server.Image, "web.example.org"}} {
		task := command(id, "cat /proc/sys/kernel/hostname /etc/hosts")
		task.Network, task.Image, task.Hostname = offer.NetworkBridge, c.image, c.hostname
		m.send(launch(task))
		m.state(id, offer.Running)
		m.state(id, offer.Finished)

		name, hosts, _ := strings.Cut(stdoutOf(t, dir, id), "\n")
		require.Regexp(t, `^10\.99\.0\.\d+\t`+regexp.QuoteMeta(name)+`\s`, hosts, id)
		require.Equal(t, 1, strings.Count(hosts, name), "it has no other address: %s", hosts)
		require.NotEqual(t, machine, name, "that name must still lead to the machine's ports")
		if c.hostname != "" {
			require.Equal(t, c.hostname, name)
		}
	}

	named := offer.Task{ID: "t-7", SlaveID: "s-1", Function: "listen", Data: []byte("web:8080"), Resources: resource.Must("cpus:0.1;mem:32"),
		Network: offer.NetworkBridge, Hostname: "web", Health: task.Health}
	m.send(launch(named))
	st = m.until("t-7", offer.ReasonTaskHealthCheckStatusUpdated)
	require.True(t, *st.Healthy, "it listens at its own address only: %s", st.Message)

	s.stop()
	_, err = net.DialTimeout("tcp", "127.0.0.1:31000", 10*time.Second)
	require.ErrorIs(t, err, syscall.ECONNREFUSED, "the task has ended with the slave")
}
