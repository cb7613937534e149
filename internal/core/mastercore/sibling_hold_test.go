package mastercore

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// newSiblingWorld limits eng to 8 cpus. Its roles ci, web and ml are on connections c11, c12 and c13, and
// a role outside it on c14.
func newSiblingWorld(t *testing.T) *world {
	w := newWorld(t, Config{})
	w.play("c1 register h1 cpus:16;mem:16", "operate quota role=eng limit=cpus:8",
		"c11 subscribe ci roles=eng/ci timeout=9h suppressed=eng/ci",
		"c12 subscribe web roles=eng/web timeout=9h suppressed=eng/web",
		"c13 subscribe ml roles=eng/ml timeout=9h suppressed=eng/ml",
		"c14 subscribe ops roles=ops timeout=9h suppressed=ops")
	return w
}

// awaitHold lets time pass until a demand holds quota room.
func (w *world) awaitHold(demand string) {
	holds := regexp.MustCompile(demand + " waiting: .* set aside for it")
	for range 120 {
		w.core.planner.changed() // a hold begins only in a pass
		w.line("idle 1s")
		if holds.MatchString(w.line("queue")) {
			return
		}
	}
	require.Fail(w.t, "no hold", w.line("queue"))
}

// turnOver replaces some of eng/ci's old tasks, one at a time, so that a large job never fits.
func (w *world) turnOver(tasks int, options string) {
	for i := 1; i <= tasks; i++ {
		w.play(fmt.Sprint("finish old", i), "c11 demand new cpus:1 "+options, "c11 use", "started")
	}
}

// eng uses 7 cpus, and eng/web waits for 4. After its first hold has failed, eng/ci replaces three tasks.
// During the next hold, a small job asks for the last cpu. Each case changes a part of this.
func TestSiblingHold_Binds(t *testing.T) {
	const base = "c11 demand base cpus:1, c11 use"
	for name, tc := range map[string]struct {
		setup    string // uses a cpu of eng
		wait     string
		replaced int
		options  string // of the replacements
		then     string
		small    string
		binds    bool
	}{
		"Overtaken":          {binds: true},
		"NotAfterAShortWait": {setup: base + ", c12 demand earlier cpus:8", wait: "30s", then: "c12 withdraw earlier"},
		"NotBehindOldJobs":   {replaced: 2},
		"NotBehindServices":  {options: "endless=1"},
		"NotOnFullSlaves":    {setup: base + ", c14 demand rest cpus:8, c14 use"},
		"NotAService":        {small: "c11 demand small cpus:1 endless=1"},
		"NotARoleWithNoMore": {small: "c13 demand small cpus:1"},
		"NotAHeavierRole":    {setup: "operate weight role=eng/ci weight=10, c12 demand own cpus:1, c12 use"},
		"NotUnderItsOwnLimit": {setup: base + ", operate quota role=eng/web limit=mem:4, c12 demand own cpus:0.1;mem:1, c12 use",
			replaced: 4, small: "c11 demand small cpus:0.5"},
		"NotOutsideTheLimit": {setup: base + ", operate quota role=ops limit=cpus:2, c14 demand own cpus:1, c14 use",
			small: "c14 demand small cpus:1"},
		"NotAGuarantee": {setup: "operate quota role=eng limit=cpus:8 guarantee=cpus:2, operate quota role=eng/ml guarantee=cpus:2, " +
			"c13 demand own cpus:1, c13 use", replaced: 4, small: "c13 demand small cpus:1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSiblingWorld(t)
			w.play(strings.Split(cmp.Or(tc.setup, base), ", ")...)
			w.play("c11 demand old cpus:1*6", "c11 use", "started", "c12 demand large cpus:4;mem:4", "idle "+cmp.Or(tc.wait, "110s"))
			w.turnOver(cmp.Or(tc.replaced, 3), tc.options)
			if tc.then != "" {
				w.line(tc.then)
			}
			w.awaitHold("large")

			did := w.line(cmp.Or(tc.small, "c11 demand small cpus:1")) + w.line("idle 2s")
			if tc.binds {
				assert.Regexp(t, "small waiting: .* limit of role eng .* set aside for other waiting work", w.line("queue"))
			} else {
				assert.Contains(t, did, "for small")
			}
		})
	}
}

// No job ends, so the holds of two roles fail. They must not keep a third role waiting in turns.
func TestSiblingHold_EndsIfItGainsNothing(t *testing.T) {
	w := newSiblingWorld(t)
	w.play("c11 demand old cpus:1*7", "c11 use", "started", "c12 demand large cpus:4", "idle 40s", "c13 demand other cpus:4", "idle 78s")
	w.turnOver(3, "")
	w.awaitHold("large")

	assert.NotContains(t, w.line("c11 demand small cpus:1")+w.line("idle 50s"), "for small")
	assert.Contains(t, w.line("idle 20s"), "for small")
}
