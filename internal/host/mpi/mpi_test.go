package mpi

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func testMember(rank int, key string, leader net.Listener) *member {
	return &member{rank: rank, hosts: []string{"a", "b"}, leader: leader.Addr().String(), key: key, silence: time.Minute}
}

func listenOnLoopback(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// otherJob is the TLS of a peer that has another key, and accepts anybody.
func otherJob(t *testing.T) *tls.Config {
	config, err := (&member{key: "other"}).tlsConfig()
	require.NoError(t, err)
	config.VerifyConnection = nil
	return config
}

func TestGather_AdmitsOnlyMembersWithTheKey(t *testing.T) {
	listener := listenOnLoopback(t)
	gathered := make(chan map[int]*link, 1)
	go func() {
		links, err := testMember(0, "key", listener).gather(t.Context(), listener)
		assert.NoError(t, err)
		gathered <- links
	}()
	ours, err := testMember(1, "key", listener).tlsConfig()
	require.NoError(t, err)
	anonymous := otherJob(t)
	anonymous.Certificates = nil
	for name, c := range map[string]struct {
		config *tls.Config
		rank   int
	}{"another key": {otherJob(t), 1}, "no key": {anonymous, 1}, "the leader's rank": {ours, 0}, "no rank of the job": {ours, 2}} {
		conn, err := tls.Dial("tcp", listener.Addr().String(), c.config)
		require.NoError(t, err, name)
		l := newLink(conn)
		_ = l.send(hello{c.rank}) // the leader may have closed it already
		refused := make(chan error, 1)
		go func() { refused <- l.receive(&order{}) }()
		select {
		case err := <-refused:
			require.Error(t, err, name)
		case <-gathered:
			t.Fatal("admitted: ", name)
		}
		_ = l.Close()
	}

	l, err := testMember(1, "key", listener).join(t.Context())
	require.NoError(t, err)
	defer l.Close()
	links := <-gathered
	require.Len(t, links, 1)
	defer links[1].Close()
	require.NoError(t, links[1].send(order{Command: "orted"}))
	var got order
	require.NoError(t, l.receive(&got))
	require.Equal(t, "orted", got.Command)
}

// Another program may have the leader's port.
func TestJoin_TakesNoOrdersWithoutTheKey(t *testing.T) {
	listener, config := listenOnLoopback(t), otherJob(t)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		if conn, err := listener.Accept(); assert.NoError(t, err) {
			defer conn.Close()
			assert.Error(t, tls.Server(conn, config).Handshake())
		}
	}()
	_, err := testMember(1, "key", listener).join(ctx)
	require.ErrorContains(t, err, "rank 1 on b did not reach rank 0 on a")
}

func TestReadEnvironment_NamesWhatIsWrong(t *testing.T) {
	for change, want := range map[[2]string]string{
		{"MEROS_RANK", "2"}:         `MEROS_RANK is "2" (allowed: 0 to 1`,
		{"MEROS_GROUP_KEY", ""}:     "MEROS_GROUP_KEY is missing",
		{"MEROS_LEADER", ""}:        "MEROS_LEADER or",
		{"MEROS_MPI_TIMEOUT", "1s"}: `MEROS_MPI_TIMEOUT is "1s" (allowed: 4s to 24h)`,
	} {
		env := map[string]string{"MEROS_RANK": "1", "MEROS_COUNT": "2", "MEROS_HOSTS": "a,b", "MEROS_LEADER": "a:1", "MEROS_GROUP_KEY": "k"}
		env[change[0]] = change[1]
		_, err := readEnvironment(func(name string) string { return env[name] })
		assert.ErrorContains(t, err, want)
	}
}

func TestRankScript_KeepsTextAsText(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("no shell")
	}
	const text = "it's $(echo x) `echo y` %s\n\\"
	script, err := (&member{hosts: []string{text}}).rankScript([]string{"sh", "-c", `printf %s "$1"; exit 3`, "sh", text}, "")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "rank")
	require.NoError(t, os.WriteFile(file, []byte(script), 0o600))
	out, err := exec.Command("sh", file).CombinedOutput()
	require.EqualError(t, err, "exit status 3")
	require.Equal(t, text+"meros: MPI: rank 0 on "+text+" exited with status 3\n", string(out))
}
