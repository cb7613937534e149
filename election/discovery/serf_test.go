package discovery

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func serfMode(c *Config) { c.Serf = true }

func msgpack(t testing.TB, kind byte, v any) []byte {
	b := bytes.NewBuffer([]byte{kind})
	require.NoError(t, codec.NewEncoder(b, &codec.MsgpackHandle{}).Encode(v))
	return b.Bytes()
}

// Serf's wire format does not carry the cluster's name, but clusters still stay apart.
func TestSerfModeAmongOwnMembers(t *testing.T) {
	testenv.Integration(t) // gossip runs on real timers
	t.Parallel()
	a := start(t, "a", serfMode)
	b := start(t, "b", serfMode, joins(a.Address()))
	foreign := start(t, "foreign", serfMode, joins(a.Address()), func(c *Config) { c.Cluster = "other" })
	<-foreign.Joined()
	require.NoError(t, b.Lead(3))
	testenv.Eventually(t, "b leads", a.lists(func(m []Member) bool { return len(m) > 1 && m[1].leads() == 3 }))
	require.Equal(t, "a alive master, b alive master", states(a.Members()))
	require.Equal(t, "foreign alive master", states(foreign.Members()))
	b.stop()
	testenv.Eventually(t, "b has left", a.lists(is("a alive master, b left master")))
	require.ErrorContains(t, a.UpdateTags(map[string]string{"x": strings.Repeat("x", 255), "y": strings.Repeat("y", 215)}), "in Serf's format")
}

func TestSerfPeerRelaysOnceAndRefutes(t *testing.T) {
	t.Parallel()
	members := newTable(time.Hour)
	members.put(time.Now(), "agent", "127.0.0.1:1", nil)
	s := newSerfPeer("self", members)
	intent := func(kind byte, at uint64, node string) []byte {
		return msgpack(t, kind, map[string]any{"LTime": at, "Node": node, "Prune": false})
	}
	event := msgpack(t, serfEvent, map[string]any{"LTime": 1, "Name": "deploy"})
	for _, msg := range [][]byte{event, event, nil, {serfLeave, 1}, {5, 0x80}} {
		s.NotifyMsg(msg)
	}
	require.Equal(t, [][]byte{event}, s.GetBroadcasts(0, 1000))
	s.queue.Reset()

	s.MergeRemoteState(msgpack(t, serfPushPull, struct {
		Events []any
		LTime  uint64
	}{[]any{nil, map[string]any{"Events": []any{map[string]any{"Payload": []byte("x")}}}}, 40}), false)
	s.NotifyMsg(intent(serfLeave, 7, "self"))
	var sent struct {
		LTime uint64
		Node  string
	}
	queued := s.GetBroadcasts(0, 1000)
	require.Len(t, queued, 1)
	require.Equal(t, byte(serfJoin), queued[0][0])
	require.NoError(t, codec.NewDecoderBytes(queued[0][1:], &codec.MsgpackHandle{}).Decode(&sent))
	require.Equal(t, uint64(41), sent.LTime)
	require.Equal(t, "self", sent.Node)

	s.NotifyMsg(intent(serfJoin, 9, "agent"))
	s.NotifyMsg(intent(serfLeave, 8, "agent")) // older than its join
	members.gone(time.Now(), "agent")
	require.Equal(t, Failed, members.list()[0].State)
	s.NotifyMsg(intent(serfLeave, 10, "agent")) // as from serf force-leave
	require.Equal(t, Left, members.list()[0].State)
}

func FuzzSerfMessages(f *testing.F) {
	f.Add(msgpack(f, serfTagsMark, map[string]string{"role": "web", "long": strings.Repeat("x", 40)}))
	f.Add(msgpack(f, serfPushPull, map[string]any{"Events": []any{nil, []int{1}}, "LTime": 3}))
	f.Add(msgpack(f, serfLeave, map[string]any{"LTime": 3, "Node": "self"}))
	f.Add(queryFrom(f, serfPingName, 1))
	f.Add(relayTo(f, []byte{127, 0, 0, 1}, 1, serfResponse))
	f.Add([]byte{serfPushPull, map32, 0xff, 0xff, 0xff, 0xff, 0xa0, array32, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		s := newSerfPeer("self", newTable(time.Hour))
		s.NotifyMsg(b)
		s.MergeRemoteState(b, true)
		if tags, _, err := decodeMeta(b); err == nil {
			if again, err := encodeSerfTags(tags, "c"); err == nil {
				got, _, err := decodeMeta(again)
				require.NoError(t, err)
				tags[TagCluster] = "c"
				require.Equal(t, tags, got)
			}
		}
	})
}

// A serfAgent is Debian's serf on loopback.
type serfAgent struct {
	t            *testing.T
	address, rpc string
	log          *harness.Buffer
}

func startSerf(t *testing.T, name string, key []byte, more ...string) *serfAgent {
	var addresses [2]string
	for i := range addresses {
		p, err := ports.Keep()
		require.NoError(t, err)
		t.Cleanup(p.Free)
		addresses[i] = p.Address()
	}
	log := &harness.Buffer{}
	s := &serfAgent{t, addresses[0], addresses[1], log}
	cmd := exec.Command("serf", append([]string{"agent", "-node", name, "-bind", s.address, "-rpc-addr", s.rpc, "-tag", "role=web",
		"-encrypt=" + base64.StdEncoding.EncodeToString(key)}, more...)...)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	testenv.Eventually(t, "serf answers", func() bool { return s.member(name) != "" })
	return s
}

func (s *serfAgent) run(command string, args ...string) ([]byte, error) {
	return exec.Command("serf", append([]string{command, "-rpc-addr", s.rpc}, args...)...).Output()
}

// member returns the status, role and leader tag that `serf members` shows for a name.
func (s *serfAgent) member(name string) string {
	var list struct {
		Members []struct {
			Name, Status string
			Tags         map[string]string
		}
	}
	out, _ := s.run("members", "-format", "json")
	_ = json.Unmarshal(out, &list)
	for _, m := range list.Members {
		if m.Name == name {
			return strings.TrimSpace(m.Status + " " + m.Tags[TagRole] + " " + m.Tags[TagLeader])
		}
	}
	return ""
}

func TestSerfAgentJoins(t *testing.T) {
	testenv.Programs(t, "serf")
	t.Parallel()
	for name, k := range map[string][]byte{"Encrypted": key[:16], "Plain": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withKey := func(c *Config) { c.Key = k }
			a := start(t, "a", serfMode, withKey)
			agent := startSerf(t, "serf", k, "-join", a.Address())
			shows := func(member, want string) {
				t.Helper()
				testenv.Eventually(t, "serf shows "+member+" as "+want, func() bool { return agent.member(member) == want })
			}
			b := start(t, "b", serfMode, withKey, joins(agent.address))
			require.NoError(t, a.Lead(4))
			shows("a", "alive master 4")
			shows("b", "alive master")
			testenv.Eventually(t, "all are listed", b.lists(is("a alive master, b alive master, serf alive web")))

			_, err := agent.run("event", "deploy", "payload")
			require.NoError(t, err)
			_, err = agent.run("tags", "-set", "role=cache")
			require.NoError(t, err)
			testenv.Eventually(t, "the new tag arrives", a.lists(is("a alive master, b alive master, serf alive cache")))

			for range 2 { // a member that returns must be able to leave again
				b.stop()
				shows("b", "left master")
				b = start(t, "b", serfMode, withKey, joins(a.Address()), func(c *Config) { c.Bind = b.Address() })
				shows("b", "alive master")
			}
			_, err = agent.run("leave")
			require.NoError(t, err)
			testenv.Eventually(t, "serf has left", a.lists(is("a alive master, b alive master, serf left cache")))
			require.NotContains(t, a.log.String(), "gossip refused")
		})
	}
}

func relayTo(t testing.TB, ip []byte, port int, kind byte) []byte {
	header := map[string]any{"DestAddr": map[string]any{"IP": ip, "Port": port, "Zone": ""}, "DestName": "agent"}
	return append(msgpack(t, serfRelay, header), kind, fixMap)
}

func TestSerfRelay_OnlyAnswersToMembers(t *testing.T) {
	t.Parallel()
	members := newTable(time.Hour)
	members.put(time.Now(), "agent", "127.0.0.1:1", nil)
	s := newSerfPeer("self", members)
	s.NotifyMsg(relayTo(t, []byte{127, 0, 0, 1}, 2, serfResponse))
	s.NotifyMsg(relayTo(t, []byte{127, 0, 0, 1}, 1, serfRelay))
	require.Empty(t, s.relays)
	s.NotifyMsg(relayTo(t, net.IPv4(127, 0, 0, 1), 1, serfResponse))
	require.Len(t, s.relays, 1)
	require.Equal(t, relay{memberlist.Address{Addr: "127.0.0.1:1", Name: "agent"}, []byte{serfResponse, fixMap}}, <-s.relays)
}

// The agent answers its own query once directly, and once through the only other member.
func TestSerfRelay_RealAgent(t *testing.T) {
	testenv.Programs(t, "serf")
	t.Parallel()
	a := start(t, "a", serfMode, func(c *Config) { c.Key = nil })
	agent := startSerf(t, "serf", nil, "-join", a.Address(), "-log-level", "debug")
	queries := 0
	testenv.Eventually(t, "an answer arrives twice", func() bool {
		queries++
		_, err := agent.run("query", "-relay-factor", "1", "-timeout", "200ms", "ping")
		require.NoError(t, err)
		return strings.Count(agent.log.String(), "messageQueryResponseType: serf") > queries
	})
}

func queryFrom(t testing.TB, name string, port int) []byte {
	return msgpack(t, serfQuery, map[string]any{"LTime": 3, "ID": 7, "Addr": []byte{127, 0, 0, 1}, "Port": port, "Flags": 1, "Name": name, "Filters": nil})
}

func TestSerfPing_OnlyThatQueryOfMembers(t *testing.T) {
	t.Parallel()
	members := newTable(time.Hour)
	members.put(time.Now(), "agent", "127.0.0.1:1", nil)
	s := newSerfPeer("self", members)
	s.NotifyMsg(queryFrom(t, serfPingName, 2))
	s.NotifyMsg(queryFrom(t, "deploy", 1))
	require.Empty(t, s.relays)
	s.NotifyMsg(queryFrom(t, serfPingName, 1))
	require.Len(t, s.relays, 1)
}

func TestSerfPing_RealAgent(t *testing.T) {
	testenv.Programs(t, "serf")
	t.Parallel()
	a := start(t, "a", serfMode, func(c *Config) { c.Key = nil })
	agent := startSerf(t, "serf", nil, "-join", a.Address())
	testenv.Eventually(t, "the agent reaches both members", func() bool {
		out, err := agent.run("reachability")
		return err == nil && strings.Contains(string(out), "live members: 2")
	})
}
