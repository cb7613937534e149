package mastercore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
