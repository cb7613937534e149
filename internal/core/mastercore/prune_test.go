package mastercore

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

const (
	reserveDisk  = "operate reserve slave=s-1 resources=disk:10(db); "
	createVolume = reserveDisk + "operate create slave=s-1 resources=disk:10(db,v); idle 1s; "
)

// runPruneScript runs lines that semicolons separate, under the default timeouts for slaves.
func runPruneScript(t *testing.T, cfg Config, script string) *world {
	cfg.PingMisses = DefaultPingMisses
	w := newWorld(t, cfg)
	for line := range strings.SplitSeq(script, "; ") {
		t.Log(line, "\n", w.line(line))
	}
	return w
}

func (w *world) firstSlaveOnRecord() bool {
	_, found := w.state.View().Slave("s-1")
	return found
}

func TestPrune_KeepsSlavesWithVolumes(t *testing.T) {
	const created = "c1 register h1 cpus:4;disk:10; " + createVolume
	for name, script := range map[string]string{
		"LostWithTheLeader": "leader",
		"LostBefore":        "c1 closes; idle 1m; leader",
		"BeyondTheCount":    "c1 closes; c2 register h2 cpus:4; operate gone slave=s-2",
	} {
		t.Run(name, func(t *testing.T) {
			w := runPruneScript(t, Config{PruneAge: time.Hour, PruneCount: 1}, created+script+"; idle 3h")
			require.True(t, w.firstSlaveOnRecord())
			s, _ := w.core.View().Slave("s-1")
			require.True(t, s.StrandsVolumes)
		})
	}
}

// The registry answers a repeated admission from its history, although the record is gone.
func TestPrune_RepeatedAdmissionRestoresTheRecord(t *testing.T) {
	w := runPruneScript(t, Config{PruneAge: time.Hour}, "c1 register h1 cpus:4; c1 closes; idle 3h")
	require.False(t, w.firstSlaveOnRecord())
	require.Contains(t, w.line("c2 register h1 cpus:4"), "registered s-1")
	require.True(t, w.firstSlaveOnRecord())
}

func TestPrune_WaitsForLeases(t *testing.T) {
	w := runPruneScript(t, Config{PruneAge: time.Hour}, "c1 register h1 cpus:4; c11 subscribe a roles=db suppressed=db can=partitions; "+
		"c1 reregister s-1 h1 cpus:4 task=f-1/job/running/cpus:1/db/2h; c1 closes")
	require.Regexp(t, "(?s)update job gone.*PruneSlaves", w.line("idle 3h"))
}

func TestPrune_GoneSlaveStaysGone(t *testing.T) {
	w := runPruneScript(t, Config{PruneAge: time.Hour}, "c1 register h1 cpus:4; operate gone slave=s-1; c1 closes; idle 3h")
	for _, line := range []string{"c2 reregister s-1 h1 cpus:4", "c3 register h1 cpus:4"} {
		require.Contains(t, w.line(line), "was marked gone")
		w.line("leader")
	}
}

func TestPrune_ViewsSeeASlaveLeaveWithItsPage(t *testing.T) {
	w := runPruneScript(t, Config{}, "c1 register h1 cpus:4")
	before := w.core.View()
	for _, line := range []string{"c1 unregister", "c1 closes", "idle 20m"} {
		w.line(line)
	}
	require.Empty(t, w.core.slaves.dir)
	changes := map[string]bool{}
	for s, registered := range w.core.View().SlavesSince(before) {
		changes[s.Hostname] = registered
	}
	require.Equal(t, map[string]bool{"h1": false}, changes)
}

func TestPrune_EphemeralSlaves(t *testing.T) {
	const (
		ephemeral = "c1 register h1 cpus:4;disk:10 ephemeral=yes; "
		back      = "c2 reregister s-1 h1 cpus:4;disk:10"
		lost      = "c1 closes; idle 1m"
	)
	for name, c := range map[string]struct {
		script   string
		severity offer.Severity
		early    bool
	}{
		"Lost":              {ephemeral + lost, offer.SeverityInfo, true},
		"ThenAnElection":    {ephemeral + lost + "; leader", offer.SeverityInfo, true},
		"DeclaredLater":     {"c1 register h1 cpus:4;disk:10; " + back + " ephemeral=yes; c2 closes", offer.SeverityInfo, true},
		"LostWithTheLeader": {ephemeral + "leader", offer.SeverityInfo, false},
		"ReturnedMeanwhile": {ephemeral + lost + "; " + back + " ephemeral=yes; leader; idle 1m; leader", offer.SeverityInfo, false},
		"Drained":           {ephemeral + "operate drain slave=s-1; " + lost, offer.SeverityInfo, false},
		"Deactivated":       {ephemeral + lost + "; operate deactivate slave=s-1", offer.SeverityInfo, false},
		"Permanent":         {"c1 register h1 cpus:4; " + lost, offer.SeverityWarning, false},
		"NoLongerEphemeral": {ephemeral + back + "; leader", offer.SeverityWarning, false},
		"InAPool":           {"c1 register h1 cpus:4 ephemeral=yes machine=m; " + lost, offer.SeverityWarning, false},
		"Reserved":          {ephemeral + reserveDisk + lost, offer.SeverityWarning, false},
		"ReservedAndElects": {ephemeral + reserveDisk + lost + "; leader", offer.SeverityInfo, false},
		"WithAVolume":       {ephemeral + createVolume + lost + "; leader", offer.SeverityWarning, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := runPruneScript(t, Config{}, c.script+"; idle 55m")
			p := w.core.View().Problems()[0]
			require.Equal(t, "slave-unreachable", p.Code)
			require.Equal(t, c.severity, p.Severity)
			w.line("idle 25m")
			require.Equal(t, c.early, !w.firstSlaveOnRecord())
		})
	}
}

func TestGoneIfLost(t *testing.T) {
	const (
		joined = "c1 register h1 cpus:4;disk:10; "
		lost   = "c1 closes; idle 20m"
		back   = "; c2 reregister s-1 h1 cpus:4;disk:10"
		call   = "operate gone-if-lost slave=s-1"
	)
	for name, c := range map[string]struct {
		script, answer string
		gone           bool
	}{
		"Lost":        {joined + lost, "answer done", true},
		"Pruned":      {joined + lost + "; idle 2h", "answer done", true},
		"Repeated":    {joined + lost + "; " + call, "answer done", true},
		"Returned":    {joined + lost + back, "is not unreachable", false},
		"Returning":   {joined + lost + "; manual" + back, "is not unreachable", false},
		"WithAVolume": {joined + createVolume + lost + "; leader", "has persistent volumes", false},
		"OnHold":      {joined + lost + "; save; restore hold", OnHoldAdvice, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := runPruneScript(t, Config{PruneAge: time.Hour}, c.script)
			require.Contains(t, w.line(call)+w.line("commit"), c.answer)
			require.Equal(t, c.gone, w.state.View().Gone("s-1"))
		})
	}
}
