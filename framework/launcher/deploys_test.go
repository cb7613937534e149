package launcher_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/workflows"
)

const quickDeploys, thoroughDeploys = 4, 24

var (
	deploysSeed  = flag.Uint64("deploys.seed", 1, "the first seed of TestDeploys")
	deploysSeeds = flag.Uint64("deploys.seeds", 0, "how many seeds TestDeploys plays; 0 for the tier's number")
)

// deployCount returns how many seeds a test of deploys plays.
func deployCount(t *testing.T) uint64 {
	if *deploysSeeds > 0 {
		return *deploysSeeds
	}
	if testenv.Thorough(t) {
		return thoroughDeploys
	}
	return quickDeploys
}

// A team deploys edits of a generated workflow, rolls them back, and retries as the manual advises.
// The rules are in deploys_rules_test.go.
func TestDeploys(t *testing.T) {
	reported := map[string]bool{}
	end := *deploysSeed + deployCount(t)
	for seed := *deploysSeed; seed < end; seed++ {
		s := drawStory(seed).withLocalSteps()
		if broken := s.play(t); broken != nil && !reported[broken.rule] {
			reported[broken.rule] = true
			s, broken = s.shrink(t, broken)
			t.Errorf("%s: %s\n%v", broken.rule, broken.detail, s)
		}
	}
}

// Each planted bug turns one protection off, as it was in release 6.
func TestDeploys_FindsPlantedBugs(t *testing.T) {
	for _, c := range []struct {
		plant, rule string
		seed        uint64 // finds it, unless a change has shifted its course
	}{
		{buildsLookAlike, "a clean-up has run although no step had failed", 17},
		{unknownFunctionsFail, "a call has failed although no step had", 1},
		{retriesRunKeptSteps, "a step and its fallback have both taken effect", 20},
	} {
		found := false
		for seed := c.seed; seed < c.seed+thoroughDeploys && !found; seed++ {
			s := drawStory(seed)
			s.plant = c.plant
			broken := s.play(t)
			found = broken != nil && broken.rule == c.rule
			t.Logf("seed %d finds that %s: %t", seed, c.plant, found)
		}
		if !found {
			t.Errorf("no seed finds that %s", c.plant)
		}
	}
}

const (
	buildsLookAlike      = "all builds have one digest"
	unknownFunctionsFail = "a call without a worker fails"
	retriesRunKeptSteps  = "a retry runs the steps that were handled"
)

// A story is two versions of a workflow, and what the team does. A rollback always follows.
type story struct {
	seed             uint64
	original, edited workflows.Code
	moves            []move
	plant            string // a bug, or empty
}

// A move is one of the verbs of deployment.make. Choice selects the worker or the statement, if it needs one.
type move struct {
	verb   string
	choice int
	pause  time.Duration // follows it
}

func drawStory(seed uint64) story {
	random := rand.New(rand.NewPCG(seed, 0))
	s := story{seed: seed, original: workflows.Generate(random)}
	s.edited = s.original.Edited(random)
	verbs := strings.Fields("submit submit submit signal canary deploy deploy rollback scale-to-zero takeover failover " +
		"outage outage repair retry-all retry-each")
	pauses := []time.Duration{0, 300 * time.Millisecond, 2 * time.Second, 5 * time.Second, 30 * time.Second}
	for range 14 {
		s.moves = append(s.moves, move{verbs[random.IntN(len(verbs))], random.IntN(len(s.original.Statements)), pauses[random.IntN(len(pauses))]})
	}
	s.moves[0].verb = "submit"
	return s
}

// shrink removes the moves and statements without which the same rule is broken.
func (s story) shrink(t *testing.T, broken *breach) (story, *breach) {
	try := func(smaller story) {
		if b := smaller.play(t); b != nil && b.rule == broken.rule {
			s, broken = smaller, b
		}
	}
	for last := (*breach)(nil); last != broken; {
		last = broken
		for i := range slices.Backward(s.moves) {
			try(story{s.seed, s.original, s.edited, slices.Delete(slices.Clone(s.moves), i, i+1), s.plant})
		}
		for i := range slices.Backward(s.original.Statements) {
			try(story{s.seed, s.original.Without(i), s.edited.Without(i), s.moves, s.plant})
		}
	}
	return s, broken
}

func (s story) String() string {
	return fmt.Sprintf("original: %v\nedited:   %v\nmoves:    %v\nrun it again with -deploys.seed %d -deploys.seeds 1",
		s.original, s.edited, s.moves, s.seed)
}

func (m move) String() string { return fmt.Sprintf("%s(%d)+%v", m.verb, m.choice, m.pause) }

// play returns the first rule that the story breaks, or nil.
func (s story) play(t *testing.T) (broken *breach) {
	inBubble(t, func(t *testing.T) { broken = s.playMoves(t) })
	return broken
}

func (s story) playMoves(t *testing.T) *breach {
	d := newDeployment(t, s)
	for _, m := range s.moves {
		d.make(m)
		d.Run(m.pause)
		d.checkSafety()
	}
	d.make(move{verb: "signal"})
	d.awaitRest()
	d.checkNothingIsHidden()

	d.make(move{verb: "repair"})
	d.make(move{verb: "rollback"})
	d.Run(10 * time.Second)
	d.checkNothingIsParked()
	d.awaitRest()
	d.checkEnds(false)

	d.make(move{verb: "retry-all"})
	d.make(move{verb: "signal"})
	d.awaitRest()
	d.checkEnds(true)
	d.checkNothingIsHidden()

	if len(d.openJobs()) > 0 {
		d.make(move{verb: "canary"})
		d.awaitRest()
		d.checkAllHaveEnded()
	}
	return d.broken
}
