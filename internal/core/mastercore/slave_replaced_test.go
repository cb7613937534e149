package mastercore

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSlaveReplaced_Problems(t *testing.T) {
	for name, c := range map[string]struct{ old, successor, want string }{
		"Replaced":       {"h1 cpus:1", "h1 cpus:1", "slave-replaced info"},
		"WithVolumes":    {"h1 disk:10(db,v)", "h1 cpus:1", "slave-replaced warning"},
		"AnotherPort":    {"h1 cpus:1", "h1 cpus:1 address=h1:6000", "slave-silent warning"},
		"AnotherHost":    {"h1 cpus:1", "h2 cpus:1 address=h1:5051", "slave-silent warning"},
		"BothOnLoopback": {"h1 cpus:1 address=127.0.0.1:5051", "h1 cpus:1 address=127.0.0.1:5051", "slave-silent warning"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			for _, line := range []string{"c1 register " + c.old, "c1 closes", "c2 register " + c.successor + " nonce=new", "idle 1s"} {
				w.line(line)
			}
			problems := w.core.View().Problems()
			require.Len(t, problems, 1)
			require.Equal(t, c.want, fmt.Sprint(problems[0].Code, " ", problems[0].Severity))
		})
	}
}

// Each script follows the registration of s-1, and ends with the code of its problem.
func TestSlaveReplaced_SharedAddress(t *testing.T) {
	const (
		busy  = "c11 subscribe a roles=db suppressed=db; c1 reregister s-1 h1 cpus:4 task=f-1/job/running/cpus:1/db; "
		twin  = "c2 register h1 cpus:4 nonce=new; "
		back  = "c3 reregister s-1 h1 cpus:4; "
		elect = "leader; c4 reregister s-2 h1 cpus:4 proof=h1new; "
	)
	for name, c := range map[string]struct{ script, want string }{
		"IdleIsNotAwaited":         {"c1 pong restarting; " + twin + "idle 1s", "slave-replaced"},
		"BusyMayReconnect":         {busy + "c1 closes; " + twin + "idle 14s", "slave-silent"},
		"BusyTimesOut":             {busy + "c1 closes; " + twin + "idle 16s", "slave-replaced"},
		"BusyMayRestart":           {busy + "c1 pong restarting; " + twin + "idle 110s", "slave-silent"},
		"MayFindANewLeader":        {busy + "leader; " + twin + "idle 14s", "slave-silent"},
		"RestartUnderANewLeader":   {"c1 pong restarting; leader; " + twin + "idle 16s", "slave-replaced"},
		"LateSuccessor":            {"c1 closes; idle 20s; " + twin + "idle 1s", "slave-replaced"},
		"StaysReplaced":            {"c1 closes; " + twin + "idle 10s; " + elect + "idle 10s; leader", "slave-replaced"},
		"LostBesideItsTwin":        {twin + "c1 closes; idle 20s", "slave-unreachable"},
		"LostBesideTwoTwins":       {twin + "c1 closes; c5 register h1 cpus:4 nonce=third; idle 20s", "slave-unreachable"},
		"ReturnsWithItsDirectory":  {"c1 closes; " + twin + "idle 1s; " + back + "idle 1s", ""},
		"LostAfterItHasComeBack":   {"c1 closes; " + twin + "idle 10s; " + back + "c3 closes; idle 20s", "slave-unreachable"},
		"ReturnSurvivesAnElection": {"c1 closes; " + twin + "idle 10s; " + back + "idle 1s; " + elect + "idle 20s", "slave-unreachable"},
	} {
		t.Run(name, func(t *testing.T) {
			w := runSlaveScript(t, c.script)
			code := ""
			for _, p := range w.core.View().Problems() {
				if p.Subject == "s-1" {
					code = p.Code
				}
			}
			require.Equal(t, c.want, code)
		})
	}
}

func TestSlaveReplaced_RecordMatchesItsFixture(t *testing.T) {
	w := runSlaveScript(t, "c1 closes; c2 register h1 cpus:4 nonce=new; idle 10s")
	fixture, err := os.ReadFile("testdata/absence_replaced.json")
	require.NoError(t, err)
	item, ok := w.state.Items().Get(absenceKind, absenceKey)
	require.True(t, ok)
	require.JSONEq(t, string(fixture), string(item.Value))
}

// Volumes that were created after the slave's admission are not in its record in the registry.
func TestSlaveReplaced_VolumesSurviveElections(t *testing.T) {
	const (
		created = "c1 closes; c3 reregister s-1 h1 cpus:4;disk:10; operate reserve slave=s-1 resources=disk:10(db); " +
			"operate create slave=s-1 resources=disk:10(db,v); idle 1s; "
		destroyed = "operate destroy slave=s-1 resources=disk:10(db,v); idle 1s; "
		replaced  = "c2 register h1 cpus:4 nonce=new; idle 16s"
	)
	for name, c := range map[string]struct{ script, want string }{
		"LostWithTheLeader": {created + "leader; " + replaced, "slave-replaced warning"},
		"LostBefore":        {created + "c3 closes; " + replaced + "; leader; idle 1s; leader", "slave-replaced warning"},
		"Destroyed":         {created + destroyed + "leader; " + replaced, "slave-replaced info"},
	} {
		t.Run(name, func(t *testing.T) {
			p := runSlaveScript(t, c.script).core.View().Problems()[0]
			require.Equal(t, c.want, fmt.Sprint(p.Code, " ", p.Severity))
		})
	}

	fixture, err := os.ReadFile("testdata/absence_volumes.json")
	require.NoError(t, err)
	item, ok := runSlaveScript(t, created+"idle 1s").state.Items().Get(absenceKind, volumeHoldersKey)
	require.True(t, ok)
	require.JSONEq(t, string(fixture), string(item.Value))
}

func TestSlaveReplaced_LargeClusterBatchesVolumeWrites(t *testing.T) {
	w := runSlaveScript(t, "c1 closes; c3 reregister s-1 h1 cpus:4;disk:10; operate reserve slave=s-1 resources=disk:10(db)")
	for n := range 200 {
		w.line(fmt.Sprintf("c%d register h%[1]d cpus:1", 100+n))
	}
	storedAfter := func(line string) bool {
		w.line(line)
		_, ok := w.state.Items().Get(absenceKind, volumeHoldersKey)
		return ok
	}
	w.line("operate create slave=s-1 resources=disk:10(db,v)")
	require.False(t, storedAfter("idle 150ms"))
	require.True(t, storedAfter("idle 100ms"))
}

// runSlaveScript registers s-1 under the default timeouts, and runs lines that semicolons separate.
func runSlaveScript(t *testing.T, script string) *world {
	w := newWorld(t, Config{PingMisses: DefaultPingMisses})
	w.line("c1 register h1 cpus:4")
	for line := range strings.SplitSeq(script, "; ") {
		t.Log(line, "\n", w.line(line))
	}
	return w
}
