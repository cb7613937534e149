package mastercore

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
)

func TestTimeouts(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		cfg              Config
		slaves           int
		ping, reregister time.Duration
	}{
		{Config{}, 3, 3 * s, 15 * s},
		{Config{}, 1000, 3 * s, 15 * s},
		{Config{}, 5500, 9 * s, 45 * s},
		{Config{}, 10_000, 15 * s, 75 * s},
		{Config{}, 50_000, 15 * s, 75 * s},
		{Config{PingInterval: s}, 10_000, s, 75 * s},
		{Config{PingInterval: time.Minute, PingMisses: 2}, 3, time.Minute, 2 * time.Minute},
		{Config{ReregisterTimeout: s}, 3, 3 * s, s},
	} {
		ping, reregister := c.cfg.Timeouts(c.slaves)
		require.Equal(t, []time.Duration{c.ping, c.reregister}, []time.Duration{ping, reregister}, "%d slaves", c.slaves)
	}
}

// The fixture is what a leader stored 3 s after a slave's connection had closed.
func TestAbsenceRecord_Fixture(t *testing.T) {
	const path = "testdata/absence.json"
	w := newWorld(t, Config{PingMisses: DefaultPingMisses})
	for _, line := range []string{"c1 register host-a cpus:1", "c1 closes", "wait 3s"} {
		w.line(line)
	}
	item, ok := w.state.Items().Get(absenceKind, absenceKey)
	require.True(t, ok)
	fixture, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(fixture), string(item.Value))

	w.line("leader")
	require.NotContains(t, w.line("wait 11s"), "MarkUnreachable")
	require.Contains(t, w.line("wait 1s"), "MarkUnreachable")
	w.line("wait 3s")
	_, ok = w.state.Items().Get(absenceKind, absenceKey)
	require.False(t, ok)
}

// The hold of the brake, too, goes on under the next leader.
func TestBrake_ElectionsDoNotRestartTheHold(t *testing.T) {
	w := newWorld(t, Config{PingMisses: DefaultPingMisses})
	for _, c := range []string{"c1", "c2", "c3", "c4", "c5"} {
		w.line(c + " register host-" + c + " cpus:1")
	}
	unreachable := func() (n int) {
		for s := range w.state.View().Slaves() {
			if s.State == registry.SlaveUnreachable {
				n++
			}
		}
		return n
	}
	for range 10 {
		w.line("leader")
		w.line("wait 1m")
	}
	require.Zero(t, unreachable())
	for range 2 {
		w.line("leader")
		w.line("wait 1m")
	}
	require.Positive(t, unreachable())
}

func TestRecovery_WaitsWhileALargeFleetReturns(t *testing.T) {
	const fleet = 110
	for name, c := range map[string]struct {
		atOnce  int
		timeout time.Duration
		marks   bool
	}{
		"AfterTheBrake":   {atOnce: 10},
		"WithoutTheBrake": {atOnce: 85},
		"ExplicitTimeout": {atOnce: 85, timeout: 15 * time.Second, marks: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{PingMisses: DefaultPingMisses, ReregisterTimeout: c.timeout})
			send := func(n int, verb string, args ...string) {
				w.step(Received{Conn: ConnID(n), Message: w.message(verb, args)})
				w.settle()
			}
			for n := 1; n <= fleet; n++ {
				send(n, "register", fmt.Sprint("host-", n), "cpus:1")
			}
			w.line("leader")

			back, marked := 0, false
			wait := func() {
				marked = strings.Contains(w.line("idle 5s"), "MarkUnreachable") || marked
			}
			for back < fleet-1 { // the last one is dead
				back++
				send(back, "reregister", fmt.Sprint("s-", back), fmt.Sprint("host-", back), "cpus:1")
				if back >= c.atOnce && back%5 == 0 {
					wait()
				}
			}
			require.Equal(t, c.marks, marked)

			for range 4 {
				wait()
			}
			require.True(t, marked)
		})
	}
}
