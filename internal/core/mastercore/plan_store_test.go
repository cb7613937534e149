package mastercore

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// planningFixture has the items of plans, time limits and usage as they were first written: one on
// each line, as kind, key and value.
const planningFixture = "testdata/planning.items"

var writePlanning = flag.Bool("write-planning-fixture", false, "write the fixtures of the tests that run; only for a new format")

func (w *world) lines(text string) (did string) {
	for line := range strings.Lines(text) {
		did += w.line(line)
	}
	return did
}

// busyWorld has two slaves, of which one runs a task of role a for ten minutes.
func busyWorld(t *testing.T) *world {
	w := newWorld(t, Config{FairShareHalfLife: time.Hour})
	w.lines(`c1 register h1 cpus:4
c2 register h2 cpus:4
c11 subscribe a roles=a timeout=1h suppressed=a
c12 subscribe b roles=b timeout=1h suppressed=b
c11 demand run cpus:4 for=10m
c11 use
started`)
	return w
}

func TestPlanningItems_FixtureOpens(t *testing.T) {
	if *writePlanning {
		w := busyWorld(t)
		w.step(Called{Token: 1, Call: message.Operate{Verb: message.VerbSetTimeLimits, Role: "a", Times: offer.TimeLimits{Default: time.Hour, Max: 2 * time.Hour}}})
		w.lines("c12 demand gang cpus:4*2 gang=1 for=1m\nidle 61s")
		text := ""
		for _, kind := range []string{plansKind, timeLimitsKind, UsageKind} {
			for it := range w.state.Items().OfKind(kind) {
				text += fmt.Sprintf("%s %s %s\n", kind, it.Key, it.Value)
			}
		}
		require.NoError(t, os.WriteFile(planningFixture, []byte(text), 0o644))
	}
	text, err := os.ReadFile(planningFixture)
	require.NoError(t, err)
	w := busyWorld(t)
	w.line("idle 30s")
	op := &registry.ChangeItems{}
	for line := range strings.Lines(string(text)) {
		f := strings.SplitN(strings.TrimSpace(line), " ", 3)
		op.Changes = append(op.Changes, registry.ItemChange{Kind: f[0], Key: f[1], Value: []byte(f[2])})
	}
	require.Nil(t, w.state.Apply(registry.Entry{Reign: 1, Commands: []registry.Command{{Key: registry.Key{0xfe}, Op: op}}})[0].Err)
	old := w.core.View()
	w.lead()
	w.comeBack(old)

	limits, maxSetBy := w.core.timeLimits("a/x")
	require.Equal(t, offer.TimeLimits{Default: time.Hour, Max: 2 * time.Hour}, limits)
	require.Equal(t, "a", maxSetBy)
	did := w.lines("c21 subscribe c roles=c suppressed=c\nc21 demand long cpus:1 for=10h\nidle 61s")
	require.NotContains(t, did, "offers", "the idle slave is kept for the gang")
	it, _ := w.state.Items().Get(UsageKind, "2026-01-02/a")
	require.Contains(t, string(it.Value), `"seconds":{"cpus":480}`, "4 cpus for a minute under each leader")
}

// A framework of an older release does not declare its kill grace.
func TestBackfill_ShortensAnUndeclaredGrace(t *testing.T) {
	w := busyWorld(t)
	w.lines("c12 demand gang cpus:4*2 gang=1\nc11 demand short cpus:1 for=1m")
	for o := range w.core.View().Offers() {
		task := offer.Task{ID: "slow", Resources: o.Resources, Command: &offer.Command{Value: "true"}, Kill: offer.KillPolicy{Grace: 10 * time.Hour}}
		w.step(Received{Conn: w.conn("c11"), Message: &message.Accept{Last: true, Offers: []offer.OfferID{o.ID}, Operations: []offer.Operation{offer.Launch(task)}}})
	}
	sent := w.sent["f-1/slow"].task
	require.Equal(t, time.Minute, sent.MaxCompletion)
	require.Equal(t, 9*time.Minute+offer.DefaultKillGrace, sent.Kill.Grace)
}

// openPlanFixture has the value of the item of plans, as it was written when plans began to lend their room.
const openPlanFixture = "testdata/open-plan.json"

func TestOpenPlan_FixtureOpens(t *testing.T) {
	begin := func() *world {
		w := newWorld(t, Config{})
		w.lines(`c1 register h1 cpus:4
c11 subscribe a roles=a timeout=1h suppressed=a
c11 demand blocker cpus:2 for=8h
c11 use
started`)
		return w
	}
	if *writePlanning {
		w := begin()
		w.lines("c11 demand nightly cpus:3 patient=1\nidle 70s")
		it, _ := w.state.Items().Get(plansKind, plansKey)
		require.NoError(t, os.WriteFile(openPlanFixture, it.Value, 0o644))
	}
	value, err := os.ReadFile(openPlanFixture)
	require.NoError(t, err)

	w := begin()
	op := &registry.ChangeItems{Changes: []registry.ItemChange{{Kind: plansKind, Key: plansKey, Value: value}}}
	require.Nil(t, w.state.Apply(registry.Entry{Reign: 1, Commands: []registry.Command{{Key: registry.Key{0xfe}, Op: op}}})[0].Err)
	old := w.core.View()
	w.lead()
	w.comeBack(old)

	require.NotContains(t, w.lines("c21 subscribe c roles=c suppressed=c\nc21 demand long cpus:2 for=10h"), "offers")
	require.Contains(t, w.lines("c21 demand web cpus:2 endless=1"), "cpus:2 for web")
}
