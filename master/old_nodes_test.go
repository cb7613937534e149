package master_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

// withBarePeer connects a peer to a new master. Its messages are sent as they are.
func withBarePeer(t *testing.T, test func(t *testing.T, m *master.Master, p *peer, send func(message.Message))) {
	synctest.Test(t, func(t *testing.T) {
		n := memtransport.New()
		m, err := master.New(master.Config{Election: election.Standalone(), Listen: "m:1", Network: n})
		require.NoError(t, err)
		run := synccluster.Start(t.Context(), m.Run)
		defer func() { require.NoError(t, run.Stop()) }()
		<-m.Ready()
		synctest.Wait()

		nc, err := transport.Dialer{Network: n}.Dial(t.Context(), "m:1", transport.Node)
		require.NoError(t, err)
		p := &peer{t: t, c: transport.NewConn(nc, transport.ConnConfig{})}
		defer p.c.Close()
		test(t, m, p, func(msg message.Message) {
			require.NoError(t, p.c.Send(message.Envelope{Message: msg}))
			synctest.Wait()
		})
	})
}

func TestOldNodes_Greetings(t *testing.T) {
	slave := func(p *message.Program) message.Message {
		return &message.SlaveRegister{Nonce: offer.UUID{1}, Slave: offer.Slave{Hostname: "node", Resources: each}, Program: p}
	}
	framework := func(release uint32) message.Message {
		return &message.Subscribe{Framework: offer.Framework{Name: "node", Roles: []string{"*"}}, Release: release}
	}
	for name, tc := range map[string]struct {
		greeting, want message.Message
	}{
		"SlaveWithoutProgram": {slave(nil), &message.SlaveRefused{}},
		"SlaveWithoutNumber":  {slave(&message.Program{Features: 1<<12 - 1}), &message.SlaveRefused{}},
		"SlaveOfOldNumber":    {slave(&message.Program{Release: message.Release - 2}), &message.SlaveRefused{}},
		"SlaveOfLastRelease":  {slave(&message.Program{Release: message.Release - 1}), &message.SlaveRegistered{}},
		"NewerSlave":          {slave(&message.Program{Release: message.Release + 1}), &message.SlaveRegistered{}},

		"FrameworkWithoutNumber": {framework(0), &message.Error{}},
		"FrameworkOfOldNumber":   {framework(message.Release - 2), &message.Error{}},
		"FrameworkOfLastRelease": {framework(message.Release - 1), &message.Subscribed{}},
		"NewerFramework":         {framework(message.Release + 1), &message.Subscribed{}},
	} {
		t.Run(name, func(t *testing.T) {
			withBarePeer(t, func(t *testing.T, m *master.Master, p *peer, send func(message.Message)) {
				send(tc.greeting)
				answer, err := p.receive()
				require.NoError(t, err)
				require.IsType(t, tc.want, answer.Message)

				const step = "upgrade it to release 14 or 15"
				problems := listedProblems(t, m)
				switch refusal := answer.Message.(type) {
				case *message.SlaveRefused:
					require.Contains(t, refusal.Message, step)
					require.False(t, refusal.Shutdown, "it keeps its tasks")
				case *message.Error:
					require.Contains(t, refusal.Message, step)
					require.True(t, refusal.Final)
				default:
					require.NotContains(t, problems, "node-refused node")
					return
				}
				require.Contains(t, problems["node-refused node"].Message, step)
			})
		})
	}
}

// A slave whose connection is closed dials again without a pause.
func TestOldNodes_RefusedSlaveKeepsItsConnection(t *testing.T) {
	withBarePeer(t, func(t *testing.T, _ *master.Master, p *peer, send func(message.Message)) {
		for range 3 {
			send(&message.SlaveReregister{Slave: offer.Slave{ID: "s-1", Hostname: "node", Resources: each}})
			send(&message.SlaveReregister{Part: 1, Last: true})
			send(&message.Pong{})

			answer, err := p.receive()
			require.NoError(t, err)
			require.IsType(t, &message.SlaveRefused{}, answer.Message)
			require.Contains(t, answer.Message.(*message.SlaveRefused).Message, "too old")
		}
	})
}
