//go:build integration

package addresses

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// outsider is the host that reaches the masters only through forwarded ports.
const outsider = "s1"

type lab struct {
	*shopcluster.Cluster
	t         *testing.T
	program   string
	forwarded []string // by master
}

func newLab(t *testing.T, masters int) *lab {
	testenv.Root(t)
	testenv.Programs(t, "go", "ip", "nft", "nsenter", "unshare", "curl")
	c, err := shopcluster.New(harness.New(t), masters, 1)
	require.NoError(t, err)
	l := &lab{Cluster: c, t: t, program: filepath.Join(c.Dir, "meros")}
	require.NoError(t, harness.BuildMeros(t.Context(), l.program))
	require.NoError(t, c.Network.Cut([]string{outsider}, c.Masters))
	for _, master := range c.Masters {
		l.forwarded = append(l.forwarded, l.forward(shopcluster.Address(master)))
	}
	return l
}

// forward returns an address on the bridge that leads to another.
func (l *lab) forward(to string) string {
	var ln net.Listener
	require.NoError(l.t, l.Outside.Do(func() (err error) {
		ln, err = net.Listen("tcp", shopcluster.OutsideIP+":0")
		return err
	}))
	l.t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			go relay(near, l.Outside, to)
		}
	}()
	return ln.Addr().String()
}

func relay(near net.Conn, from netns.Space, to string) {
	defer near.Close()
	far, err := shopcluster.Dial(from, "tcp", to)
	if err != nil {
		return
	}
	go func() {
		defer far.Close()
		_, _ = io.Copy(far, near)
	}()
	_, _ = io.Copy(near, far)
}

func (l *lab) start(host string, prefix []string, args ...string) {
	args = slices.Concat(prefix, []string{l.program}, args, []string{"--work-dir", filepath.Join(l.Dir, host)})
	l.MustStart(l.t, host, l.Host(host), exec.Command(args[0], args[1:]...))
}

func (l *lab) startSlave(flags ...string) {
	l.start(outsider, nil, append([]string{"slave", "--listen", shopcluster.IP(outsider) + ":5051", "--hostname", "far-slave",
		"--cgroup-root", l.Name, "--disk-headroom", "0"}, flags...)...)
}

// try runs a shell line on a host.
func (l *lab) try(host, line string) (string, error) {
	cmd := exec.CommandContext(l.t.Context(), "nsenter", "--net="+l.Host(host).Path(), "timeout", "90", "sh", "-c", line)
	cmd.Dir = l.Dir
	cmd.Env = []string{"MEROS_CONFIG=" + filepath.Join(l.Dir, host+".yaml"), "PATH=" + l.Dir + ":" + os.Getenv("PATH")}
	out, err := harness.Output(harness.Local, cmd)
	return strings.TrimSpace(out), err
}

func (l *lab) must(host, line string) string {
	l.t.Helper()
	out, err := l.try(host, line)
	require.NoError(l.t, err, line)
	return out
}

func TestMasterBehindNAT(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	l.start("m1", nil, "master", "--insecure", "--listen", shopcluster.Address("m1"))
	l.startSlave("--insecure", "--master", l.forwarded[0])
	require.Equal(t, "hi", l.must(outsider, "meros run --insecure --master "+l.forwarded[0]+" -- echo hi"))
}

// The replicas have names that end in a dot, and their first name server is silent.
func TestForwardedReplicas(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	slowNames, stop, err := l.SlowNames()
	t.Cleanup(stop)
	require.NoError(t, err)
	secret := filepath.Join(l.Dir, "secret")
	require.NoError(t, os.WriteFile(secret, []byte("0f8Kq2LmZx7Vb4Nc9Rt1Yw6Ue3Hs5Jd0Pa"), 0o600))
	var names []string
	for _, host := range l.Masters {
		names = append(names, shopcluster.NameOf(host)+".:5050")
	}
	for i, host := range l.Masters {
		l.start(host, slowNames, "master", "--masters", strings.Join(names, ","), "--advertise", names[i], "--secret-file", secret,
			"--tls-host", "cluster.example.com")
	}
	var printed string
	testenv.Eventually(t, "the replicas issue a token", func() bool {
		printed, err = l.try("m1", "test -f m1/pki/ca.pem && "+
			`unshare --mount sh -c 'mount --bind resolv.conf /etc/resolv.conf && meros ca recover --work-dir m1'`)
		return err == nil
	})
	all := strings.Join(l.forwarded, ",")
	l.must(outsider, regexp.MustCompile(`meros login \S+`).FindString(printed)+" --master "+all)
	l.startSlave("--master", all, "--join-token", l.must(outsider, "meros token create far --join --group slave"))

	// Each port serves by itself, also a follower's.
	const login = `token=$(meros token create ops --join --group operator) && export MEROS_CONFIG=$PWD/%d/config.yaml &&
		meros login $token --master %s && meros slaves --master %[2]s`
	var logins sync.WaitGroup
	for i, port := range l.forwarded {
		logins.Go(func() {
			_, err := l.try(outsider, fmt.Sprintf(login, i, port))
			assert.NoError(t, err)
		})
	}
	logins.Wait()
	_, port, _ := net.SplitHostPort(l.forwarded[0])
	l.must(outsider, fmt.Sprintf("curl --cacert m1/pki/ca.pem --resolve cluster.example.com:%s:%s https://cluster.example.com:%[1]s/health",
		port, shopcluster.OutsideIP))
	require.Equal(t, "hi", l.must(outsider, "meros run -- echo hi"))
	testenv.Eventually(t, "every master answers the leader", func() bool {
		members, err := l.try(outsider, "meros members")
		return err == nil && !strings.Contains(members, "does not answer")
	})
	checks, _ := l.try(outsider, "meros doctor --master "+all) // other checks may fail on this host
	require.Contains(t, checks, l.forwarded[0]+" answers")
}

// Nothing reads the command's output until the slave has discarded most of it.
func TestRunFailsIfOutputIsLost(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	l.start("m1", nil, "master", "--insecure", "--listen", shopcluster.Address("m1"))
	l.startSlave("--insecure", "--master", l.forwarded[0])
	const line = `{ meros run --insecure --master %s --keep-output 10 -- sh -c "head -c 25000000 /dev/zero; touch printed" 2>notices; echo $? >status; } |
		{ until test -e status -o -n "$(find s1 -name printed)"; do sleep 0.1; done; cat >/dev/null; }; cat notices status`
	require.Regexp(t, `has succeeded, but some of its output is missing\n1$`, l.must(outsider, fmt.Sprintf(line, l.forwarded[0])))
}
