package mastercore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// sentFor steps a message, and returns the messages of one type that follow.
func sentFor[M message.Message](w serviceWorld, conn ConnID, m message.Message) (sent []M) {
	effects := w.core.Step(w.now, Received{Conn: conn, Message: m}, nil)
	for w.core.services.pending() {
		effects = w.core.Step(w.now, Tick{}, effects)
	}
	for _, e := range effects {
		if e, ok := e.(Send); ok {
			if m, ok := e.Message.(M); ok {
				sent = append(sent, m)
			}
		}
	}
	return sent
}

// admit registers many slaves, without the world's checks. Slave s-N is on connection cN.
func (w serviceWorld) admit(slaves int, program *message.Program) {
	for n := 1; n <= slaves; n++ {
		info := offer.Slave{Hostname: fmt.Sprint("host-", n), Resources: parse(w.t, "cpus:4;mem:4096")}
		w.send(ConnID(n), &message.SlaveRegister{Nonce: offer.UUID{1, byte(n), byte(n >> 8)}, Slave: info, Program: program})
	}
}

func TestSlaveList_DropsAPrunedSlave(t *testing.T) {
	w := newServiceWorld(t, 1)
	w.line("c1 closes")
	w.line("idle 5m")
	before := sentFor[*message.SlaveList](w, frameworkConn, &message.ListSlaves{})[0]
	require.True(t, before.Slaves[0].Unreachable)

	w.core.cfg.PruneCount = 0
	require.Contains(t, w.line("idle 1h"), "PruneSlaves")
	after := sentFor[*message.SlaveList](w, frameworkConn, &message.ListSlaves{Digest: before.Digest, Version: before.Version})[0]
	require.False(t, after.Unchanged)
	require.Empty(t, after.Slaves)
}

func TestSlaveList_ReadsOnlyWhatHasChanged(t *testing.T) {
	w := newServiceWorld(t, 0)
	w.admit(pageSlaves+1, nil)
	ask := func(m message.ListSlaves) *message.SlaveList {
		require.NoError(t, w.core.Check())
		return sentFor[*message.SlaveList](w, frameworkConn, &m)[0]
	}
	first := ask(message.ListSlaves{})
	second := ask(message.ListSlaves{From: first.Next})
	again := message.ListSlaves{Digest: first.Digest, Version: first.Version}
	require.Equal(t, &message.SlaveList{Digest: first.Digest, Unchanged: true, Version: first.Version}, ask(again))

	w.line(fmt.Sprint("operate deactivate slave=s-", pageSlaves+1))
	require.Equal(t, []listedPage{{0, first.Next, first.Digest}, {first.Next, 0, 0}}, w.core.slaveList.pages)
	page := ask(again)
	require.True(t, page.Unchanged)
	require.NotEqual(t, first.Version, page.Version)
	require.True(t, ask(message.ListSlaves{From: page.Next, Digest: second.Digest}).Slaves[0].Draining)

	w.line("operate gone slave=s-1")
	page = ask(again)
	require.Equal(t, offer.SlaveID("s-2"), page.Slaves[0].ID)
	require.Zero(t, page.Next)
	require.Len(t, w.core.slaveList.pages, 1)

	w.core.slaves.mut(2).info.Hostname = "renamed"
	require.ErrorContains(t, w.core.Check(), "unnoticed")
}

func TestServices_PortsAreNotSentToASlaveThatHasThem(t *testing.T) {
	w := newServiceWorld(t, maxFullCopies+1)
	w.launch(1, w.serviceTask("t1", "db", 10000))
	begin := func(held ...message.ServicePort) *message.Services {
		return sentFor[*message.Services](w, 2, &message.FollowServices{Begin: true, HeldPorts: message.DigestOfPorts(held)})[0]
	}
	db := message.ServicePort{Port: 10000, Name: "db", Narrow: true}
	require.Equal(t, []message.ServicePort{db}, begin().Ports)
	require.Equal(t, []message.ServicePort{db}, begin(message.ServicePort{Port: 10000, Name: "db"}).Ports, "a copy without the mark")
	require.Equal(t, &message.Services{Reset: true, KeepPorts: true}, begin(db))
	w.launch(3, w.serviceTask("t2", "web", 10001))
	stale := begin(db)
	require.False(t, stale.KeepPorts)
	require.Len(t, stale.Ports, 2)
}

func TestServices_PortChangesShareABroadcast(t *testing.T) {
	w := newServiceWorld(t, maxFullCopies+1)
	w.send(9, &message.FollowServices{Begin: true})
	w.expect(w.launch(1, w.serviceTask("t1", "a", 10001)), "c9 10001:a")
	w.expect(w.launch(2, w.serviceTask("t2", "b", 10002)))
	w.expect(w.launch(3, w.serviceTask("t3", "c", 10003)))
	w.now = w.now.Add((maxFullCopies + 1) * broadcastPausePerSlave)
	require.False(t, w.core.Deadline().After(w.now))
	w.expect(w.drain(w.core.Step(w.now, Tick{}, nil)), "c9 10002:b 10003:c")
}

// BenchmarkPrivateElection is the core's share of an election in which a tenth of the slaves have
// private tasks, and none has changed. Slaves then have no answer to their summary.
func BenchmarkPrivateElection(b *testing.B) {
	program := &message.Program{Features: message.FeatureFilter}
	for _, slaves := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(slaves), func(b *testing.B) {
			w := newServiceWorld(b, 0)
			w.admit(slaves, program)
			sent := 0
			var effects []Effect
			step := func(ev Event) {
				effects = w.core.Step(w.now, ev, effects[:0])
				for _, e := range effects {
					if _, ok := e.(Send); ok {
						sent++
					}
				}
			}
			for b.Loop() {
				w.lead()
				sent = 0
				for n := 1; n <= slaves; n++ {
					from := func(m message.Message) { step(Received{Conn: ConnID(n), Message: m}) }
					from(&message.SlaveReregister{Slave: w.core.slaves.get(uint32(n)).info, Last: true, Program: program})
					from(&message.FollowServices{Run: 2, Resume: true})
					from(&message.FollowServices{Begin: true})
					if n%10 == 0 {
						ports := []message.GuardedPorts{{Role: "shop", Numbers: []uint16{31000}}}
						from(&message.FollowServices{Again: true, Guard: &message.Guard{IP: "10.0.0.1", Version: 1, Ports: ports}})
					}
					step(Tick{})
				}
				w.now = w.now.Add(summaryQuiet)
				for w.core.services.relay.passes.deadline() != 0 || w.core.services.pending() {
					step(Tick{})
				}
			}
			b.ReportMetric(float64(sent), "messages")
		})
	}
}

// BenchmarkSlaveList polls 10,000 slaves as a session does, while none changes and while one does.
func BenchmarkSlaveList(b *testing.B) {
	w := newServiceWorld(b, 0)
	w.admit(10_000, nil)
	digests, version := map[uint32]uint64{}, uint64(0)
	poll := func() {
		for from := uint32(0); ; {
			page := sentFor[*message.SlaveList](w, frameworkConn, &message.ListSlaves{From: from, Digest: digests[from], Version: version})[0]
			digests[from], from = page.Digest, page.Next
			if from == 0 {
				version = page.Version
				return
			}
		}
	}
	poll()
	b.Run("idle", func(b *testing.B) {
		for b.Loop() {
			poll()
		}
	})
	b.Run("changing", func(b *testing.B) {
		for b.Loop() {
			w.core.slaveList.touch(w.core.slaves.get(5000))
			poll()
		}
	})
}
