package mastercore

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func listedOfFrameworks(w *world) (list []string) {
	for _, p := range w.core.View().Problems() {
		if p.Framework != nil && strings.Contains(p.Message, "stale") {
			list = append(list, "stale "+p.Code)
		} else if p.Framework != nil {
			list = append(list, p.Code)
		}
	}
	return list
}

// The framework has no failover time, so losing its connection would remove it.
func TestFrameworkSilence_IsListedAndEndsNothing(t *testing.T) {
	for _, how := range []string{"answers=yes", "can=standby"} {
		for _, busy := range []bool{false, true} {
			w := newWorld(t, Config{})
			w.line("c11 subscribe a " + how)
			w.step(Received{Conn: 11, Message: &message.Problems{Problems: []offer.Problem{{Code: "own"}}}})
			pass := func(seconds int) []string {
				for range seconds {
					if busy {
						w.core.frameworks.mut(1).lastSent = w.core.tick
					}
					w.line("wait 1s")
				}
				return listedOfFrameworks(w)
			}
			require.Equal(t, []string{"own"}, pass(29))
			require.Equal(t, []string{"framework-silent", "stale own"}, pass(16))
			require.Equal(t, []string{"framework-silent", "stale own"}, pass(3600))
			w.line("c11 alive")
			require.Equal(t, []string{"own"}, pass(0))
		}
	}
}

func TestFrameworkSilence_NeedsAnUnansweredProbe(t *testing.T) {
	w := newWorld(t, Config{})
	w.line("c11 subscribe a answers=yes")
	w.line("c12 subscribe older")
	for range 5 {
		w.line("stall 10m")
		w.line("wait 1s")
		require.Empty(t, listedOfFrameworks(w))
		w.line("c11 alive")
	}
}

func TestFrameworkSilence_IdleMasterSendsNoMore(t *testing.T) {
	heartbeats := func(subscribe string) (sent int) {
		w := newWorld(t, Config{})
		w.line(subscribe)
		for range 600 {
			if n := strings.Count(w.line("wait 1s"), "heartbeat"); n > 0 {
				sent += n
				w.line("c11 alive")
			}
			require.Empty(t, listedOfFrameworks(w))
		}
		return sent
	}
	require.Equal(t, 40, heartbeats("c11 subscribe older"))
	require.Equal(t, 40, heartbeats("c11 subscribe a answers=yes"))
}

func TestFrameworkSilence_OfARunIsANotice(t *testing.T) {
	for name, want := range map[string]offer.Severity{"run sleep": offer.SeverityInfo, "runner": offer.SeverityWarning} {
		w := newWorld(t, Config{})
		w.line("c11 subscribe a answers=yes timeout=1h")
		w.core.frameworks.mut(1).info.Name = name
		for range 60 {
			w.line("wait 1s")
		}
		require.Equal(t, want, severities(w)["framework-silent"])
		w.line("c11 closes")
		require.Equal(t, want, severities(w)["framework-disconnected"])
	}
}
