package mastercore

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestBacklog_IsAProblemWhenItLasts(t *testing.T) {
	w := newWorld(t, Config{PingMisses: DefaultPingMisses})
	w.line("c1 register h1 cpus:4")
	w.line("c1 backlog full")
	w.line("idle 20s")
	require.Empty(t, w.core.View().Problems())
	w.line("idle 20s")
	require.Equal(t, "slave-backlog", w.core.View().Problems()[0].Code)
	w.line("c1 backlog")
	require.Empty(t, w.core.View().Problems())
}

func TestBacklog_MakesNoDemandInfeasible(t *testing.T) {
	w := newWorld(t, Config{})
	w.line("c1 register h1 cpus:4")
	w.line("c11 subscribe a roles=a timeout=1h suppressed=a")
	w.line("c1 backlog full")
	w.line("c11 demand fits cpus:1")
	w.line("c11 demand huge cpus:5")
	w.line("idle 5s")
	problems := w.core.View().Problems()
	require.Len(t, problems, 1)
	require.Equal(t, "huge", problems[0].Subject)
	require.Contains(t, w.line("queue"), "waits for a busy slave")
	require.Contains(t, w.line("c1 backlog")+w.line("wait 1s"), "for fits")
}

func TestBacklog_AServiceKeepsItsRoom(t *testing.T) {
	w := newWorld(t, Config{})
	w.line("c1 register h1 cpus:4")
	w.line("c11 subscribe shop roles=shop timeout=1h suppressed=shop")
	w.line("c12 subscribe batch roles=batch timeout=1h suppressed=batch")
	w.line("c11 demand old cpus:4 endless=1")
	w.line("c11 use")
	w.line("c12 demand job cpus:4")
	w.line("c1 backlog full")
	w.line("finish old1")
	require.NotContains(t, w.line("c1 backlog")+w.line("wait 1s"), "for job")
	out := w.line("c11 demand new cpus:4 endless=1") + w.line("wait 1s")
	require.Contains(t, out, "for new", w.line("queue"))
}

func TestBacklog_APeerThatOnlyReadsIsGivenUp(t *testing.T) {
	w := newWorld(t, Config{PingMisses: DefaultPingMisses})
	w.line("c1 register h1 cpus:4")
	w.line("c2 register h2 cpus:4")
	w.line("c11 subscribe web can=standby instance=a timeout=1h")
	w.line("c12 subscribe web can=standby instance=b timeout=1h")
	began, first := w.now, w.core.FrameworkConn("f-1")
	readWhile := func(present func() bool) {
		for present() && w.now.Sub(began) < 2*slaveReadingGrace {
			w.line("c1 backlog reading")
			w.line("c11 backlog reading")
			w.line("c2 pong")
			w.line("wait 1s")
		}
	}
	readWhile(func() bool { return w.core.FrameworkConn("f-1") == first })
	require.WithinDuration(t, began.Add(instanceReadingGrace), w.now, 5*time.Second)
	readWhile(func() bool { return w.core.SlaveConn("s-1") != 0 })
	require.WithinDuration(t, began.Add(slaveReadingGrace), w.now, 20*time.Second)
}

func TestBacklog_PostponedQuestionsAreBoundedTogether(t *testing.T) {
	var all postponingConns
	conns := map[ConnID]*conn{}
	fill := func(id ConnID, principal string) (mib int) {
		flow := &reconcileFlow{postponed: &explicitJob{}}
		conns[id] = &conn{flow: flow}
		for ; all.admit(conns, id, principal, 1<<20); mib++ {
			flow.postponed.bytes += 1 << 20
		}
		return mib
	}
	require.Equal(t, []int{64, 0}, []int{fill(1, "a"), fill(2, "a")})
	require.Equal(t, []int{64, 64, 64, 1}, []int{fill(3, "b"), fill(4, ""), fill(5, ""), fill(6, "c")})
	delete(conns, 1)
	conns[3].flow.postponed.bytes = 0
	require.Equal(t, 64, fill(7, "a"), "what has closed or is answered counts no more")
}

// A long reconciliation counts like many short ones, and one that is dropped leaves nothing behind.
func TestBacklog_LongReconciliationsCountForTheirPrincipal(t *testing.T) {
	w := serviceWorld{newWorld(t, Config{})}
	for _, conn := range []ConnID{11, 12} {
		subscribe := w.message("subscribe", []string{"slow", "timeout=1h"}).(*message.Subscribe)
		subscribe.Framework.Principal = "team"
		subscribe.Nonce = offer.UUID{byte(conn)}
		w.send(conn, subscribe)
		w.core.Step(w.now, Backlog{Conn: conn, Full: true}, nil)
	}
	refs := slices.Repeat([]message.TaskRef{{Task: offer.TaskID(strings.Repeat("t", 32<<10))}}, 2048)
	long := &message.Reconcile{Tasks: refs}
	require.Empty(t, sentFor[*message.Error](w, 11, long))
	require.Len(t, sentFor[*message.Error](w, 12, long), 1)
	for range 10 {
		w.core.Step(w.now, Received{Conn: 12, Message: &message.Reconcile{Tasks: refs[:1]}}, nil)
	}
	require.Len(t, w.core.jobs, 1)

	w.line("c11 closes")
	require.Empty(t, sentFor[*message.Error](w, 12, long))
}
