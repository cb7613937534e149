package mastercore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// The last slave of each cluster falls silent for good. The test finds when it is marked.
func TestHold_Duration(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct {
		slaves, silent int
		own            int // the slave on the leader's host
		ephemeral      int // so many of the last slaves
		cfg            Config
		then           string
		want           time.Duration
	}{
		"OneOfOne":         {slaves: 1, silent: 1, want: 15 * s},
		"OneOfTwo":         {slaves: 2, silent: 1, own: 1, want: 15 * s},
		"OneOfThree":       {slaves: 3, silent: 1, own: 1, want: 15 * s},
		"ThreeOfTen":       {slaves: 10, silent: 3, want: 15 * s},
		"HalfOfFour":       {slaves: 4, silent: 2, want: 15 * s},
		"TwoOfThree":       {slaves: 3, silent: 2, want: 45 * s},
		"OwnIsNoWitness":   {slaves: 4, silent: 2, own: 1, want: 45 * s},
		"OwnIsSilent":      {slaves: 3, silent: 2, own: 2, want: 15 * s},
		"All":              {slaves: 3, silent: 3, want: 600 * s},
		"RestIsInactive":   {slaves: 3, silent: 2, then: "operate deactivate slave=s-1", want: 600 * s},
		"UntilOneCanWork":  {slaves: 3, silent: 3, then: "idle 100s;c9 register h9 cpus:1", want: 102 * s},
		"ReturnGivesMore":  {slaves: 3, silent: 2, then: "idle 39s;c2 reregister s-2 h2 cpus:1", want: 54 * s},
		"ReturnEndsBrake":  {slaves: 5, silent: 3, then: "idle 60s;c3 reregister s-3 h3 cpus:1", want: 75 * s},
		"ElectionGivesNot": {slaves: 3, then: "leader;idle 9s;c1 reregister s-1 h1 cpus:1;c2 reregister s-2 h2 cpus:1", want: 15 * s},
		"TurnedOff":        {slaves: 3, silent: 3, cfg: Config{SmallHold: -1}, want: 15 * s},
		"Shortened":        {slaves: 3, silent: 3, cfg: Config{BrakeHold: 30 * s}, want: 30 * s},
		"SpotMachines":     {slaves: 6, silent: 4, ephemeral: 4, want: 15 * s},
		"SpotAndOneMore":   {slaves: 7, silent: 5, ephemeral: 4, want: 15 * s},
		"SpotOneWitness":   {slaves: 6, silent: 4, ephemeral: 4, own: 1, want: 660 * s},
		"SpotHalfAnswer":   {slaves: 5, silent: 3, ephemeral: 1, want: 618 * s},
		"Flapping": {slaves: 3, silent: 2, want: 57 * s,
			then: strings.Repeat("idle 7s;c2 reregister s-2 h2 cpus:1;c2 closes;", 8)},
	} {
		t.Run(name, func(t *testing.T) {
			tc.cfg.PingMisses = DefaultPingMisses
			w := newWorld(t, tc.cfg)
			w.core.cfg.MasterID = fmt.Sprintf("h%d:5050", tc.own)
			for n := 1; n <= tc.slaves; n++ {
				line := fmt.Sprintf("c%d register h%[1]d cpus:1", n)
				if n > tc.slaves-tc.ephemeral {
					line += " ephemeral=yes"
				}
				w.line(line)
			}
			for n := range tc.silent {
				w.line(fmt.Sprintf("c%d closes", tc.slaves-n))
			}
			began := w.now
			for line := range strings.FieldsFuncSeq(tc.then, func(r rune) bool { return r == ';' }) {
				w.line(line)
			}
			reported := func() bool { return strings.Contains(fmt.Sprintf("%#v", w.core.Look().Problems()), "unreachable-held") }
			held := false
			for w.core.slaves.get(uint32(tc.slaves)).state != slaveUnreachable && w.now.Sub(began) < time.Hour {
				held = reported()
				w.line("idle 1s")
			}
			require.Equal(t, tc.want, w.now.Sub(began))
			require.Equal(t, tc.want > 15*s, held)
			require.False(t, reported())
		})
	}
}

// Slave 1 runs a job. The test finds when its framework may replace it.
func TestHold_SlaveConditions(t *testing.T) {
	const s = time.Second
	for states, want := range map[string]time.Duration{
		"hung fit fit":           0,
		"hung stalled fit":       45 * s,
		"hung hung hung fit fit": 600 * s,
		"cut unfit unfit":        15 * s,
		"cut stalled fit":        45 * s,
		"cut cut degraded":       45 * s,
		"cut cut unfit":          600 * s,
	} {
		t.Run(states, func(t *testing.T) {
			w := newWorld(t, Config{PingMisses: DefaultPingMisses})
			w.line("c11 subscribe a can=partitions suppressed=* timeout=1h")
			var pongs []string
			for n := range strings.Fields(states) {
				w.line(fmt.Sprintf("c%d register h%[1]d cpus:1", n+1))
			}
			w.line("c1 reregister s-1 h1 cpus:1 task=f-1/job/running/cpus:1")
			for n, state := range strings.Fields(states) {
				if state == "cut" {
					w.line(fmt.Sprintf("c%d closes", n+1))
					continue
				}
				pong := strings.TrimSuffix(fmt.Sprintf("c%d pong is=%s", n+1, state), " is=fit")
				w.line(strings.Replace(pong, "hung", "stalled", 1))
				pongs = append(pongs, pong)
			}
			began := w.now
			for ; w.now.Sub(began) < time.Hour; w.line("wait 3s") {
				for _, pong := range pongs {
					w.line(pong)
				}
				if job := w.core.tasks.records.get(w.core.slaves.get(1).tasks.head); job.has(taskSuspect) || job.state == offer.Unreachable {
					break
				}
			}
			require.Equal(t, want, w.now.Sub(began))
		})
	}
}

func TestProblems_PlanHeld(t *testing.T) {
	w := newWorld(t, Config{})
	for _, line := range []string{"c1 register h1 cpus:4", "c11 subscribe a roles=* timeout=1h suppressed=*", "c11 demand run cpus:4 for=2h", "c11 use",
		"c2 register h2 cpus:4", "c11 demand gang cpus:4*2 gang=1 for=1h", "idle 10s"} {
		w.line(line)
	}
	require.Empty(t, w.core.Look().Problems())
	drained := w.now
	w.line("operate drain slave=s-2")
	w.line("idle 5s")
	found := w.core.Look().Problems()
	require.Len(t, found, 1)
	require.Equal(t, "plan-held s-2", found[0].Code+" "+found[0].Subject)
	require.WithinDuration(t, drained, found[0].Since, 0)
	w.line("operate reactivate slave=s-2")
	require.Empty(t, w.core.Look().Problems())
}
