package queue

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var (
	firstSeed = flag.Uint64("histories.seed", 0, "the first seed of the generated histories")
	seedCount = flag.Uint64("histories.seeds", 0, "how many histories to generate; by default a few")
)

// eachSeed plays the number of seeds of the test's tier, unless the flag gives another.
func eachSeed(t *testing.T, plain, integration uint64, play func(seed uint64, random *rand.Rand)) {
	n := plain
	if testenv.Thorough(t) {
		n = integration
	}
	if *seedCount > 0 {
		n = *seedCount
	}
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		play(seed, rand.New(rand.NewPCG(seed, 0)))
	}
}

// moves are lines of a scenario, in which each word in capitals is replaced at random; see generate.
// A line that is repeated is more likely.
var moves = slices.Concat(
	slices.Repeat([]string{"submit NEW SHAPE NEEDS OPTION", "finish ATTEMPT", "fail ATTEMPT", "retry ENDED", "suspend ATTEMPT SUSPENSION OPTION"}, 8),
	slices.Repeat([]string{"pass for=TIME", "cancel JOB", "takeover", "commit", "store fast"}, 2),
	[]string{
		"call NEW as=caller", "leave caller", "wait JOB", "lookup JOB", "forget JOB",
		"postpone ATTEMPT for=TIME", "progress ATTEMPT checkpoint=c", "park ATTEMPT program=p", "refuse ATTEMPT", "lose ATTEMPT",
		"suspend ATTEMPT SUSPENSION workflow=1", "suspend ATTEMPT SUSPENSION workflow=1 input=1", "skip JOB", "cancel_without_cleanups JOB",
		"submit NEW SHAPE from=program", "decline ATTEMPT program=p", "skip_field name=f field=Cents",
		"retry JOB all=1", "retry_all", "cancel_all name=g", "pause g", "unpause g",
		"hold JOB", "release JOB", "update JOB priority=1 timeout=1h", "requeue JOB", "signal_process JOB number=10", "send JOB signal=s payload=1 times=300",
		"set_periodic p every=8s overlap=OVERLAP owner=ann", "pause_periodic p", "resume_periodic p", "delete_periodic p",
		"list", "count", "inspect JOB", "periodics", "identify JOB",
		"store slow", "store full", "save", "restore",
	})

var choices = map[string][]string{
	"SHAPE": {"", "", "", "last=1", "last=2 parallel=1", "group=2", "group=2 last=1", "held=1"},
	"NEEDS": {"", "", "after=JOB", "any=JOB", "failure=JOB"},
	"OPTION": {"", "", "name=g", "retries=1", "start=TIME", "deadline=TIME", "key=r running=1", "key=p in_progress=1",
		"key=s starts=1 per=5s"},
	"SUSPENSION": {"children=x", "children=x,y", "children=x,y more=1", "children=x,y wait=NEW among=x,y", "cancel=y wait=NEW for=TIME",
		"wait=NEW signal=s", "wait=NEW signal=s for=TIME", "cleanup=undo"},
	"TIME":    {"1s", "4s", "11s"},
	"OVERLAP": {"skip", "queue", "replace"},
}

var placeholder = regexp.MustCompile(`\b[A-Z]{3,}\b`)

// generate fills in the placeholders of the n-th line of a history.
func (p *player) generate(random *rand.Rand, n int, text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(word string) string {
		among := choices[word]
		switch word {
		case "NEW":
			return fmt.Sprint("j", n)
		case "ATTEMPT":
			for _, id := range p.runningIDs() {
				among = append(among, string(id))
			}
		case "JOB", "ENDED":
			among = slices.DeleteFunc(slices.Sorted(maps.Keys(p.q.jobs)), func(id string) bool {
				return word == "ENDED" && !unsuccessful.has(p.q.jobs[id].state)
			})
		}
		if len(among) == 0 {
			return "none"
		}
		return p.generate(random, n, among[random.IntN(len(among))])
	})
}

func TestHistories_PlayEveryOp(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	found := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, op := range regexp.MustCompile(` Op = "(\w+)"`).FindAllStringSubmatch(string(text), -1) {
			found++
			require.True(t, slices.ContainsFunc(moves, func(m string) bool { return strings.Fields(m)[0] == op[1] }), "no move is %s", op[1])
		}
	}
	require.NotZero(t, found)
}

// Whenever all is written, a queue that is loaded from the store equals the live one. In the end
// every job can be ended. A failure prints the shortest scenario that it finds.
func TestHistories_ReloadedEqualsLive(t *testing.T) { playHistories(t, moves) }

// The same holds if most jobs are workflows that continue, and are retried while their steps wait.
func TestHistories_Rounds(t *testing.T) {
	often := []string{"suspend ATTEMPT workflow=1 next=1", "suspend ATTEMPT workflow=1 next=2", "suspend ATTEMPT workflow=1 SUSPENSION OPTION",
		"suspend ATTEMPT workflow=1 children=x,y max_time=TIME", "finish ATTEMPT", "retry JOB", "pass for=1s", "submit NEW"}
	playHistories(t, slices.Concat(moves, slices.Repeat(often, 8)))
}

func playHistories(t *testing.T, moves []string) {
	failures := 0
	eachSeed(t, 20, 180, func(seed uint64, random *rand.Rand) {
		lines := []string{fmt.Sprintf("start cpus=%d window=%d", 2+random.IntN(3), 1+random.IntN(3))}
		failure := playHistory(t, 60, func(p *player, n int) string {
			if n > 0 {
				lines = append(lines, p.generate(random, n, moves[random.IntN(len(moves))]))
			}
			return lines[n]
		})
		if failure == nil {
			return
		}
		for range 2 {
			for i := len(lines) - 1; i > 0; i-- {
				shorter := slices.Delete(slices.Clone(lines), i, i+1)
				if f := replay(t, shorter); f != nil {
					lines, failure = shorter, f
				}
			}
		}
		t.Errorf("seed %d: %v\n%s", seed, failure, strings.Join(lines, "; "))
		failures++
		require.Less(t, failures, 5)
	})
}

func TestHistories_Regressions(t *testing.T) {
	for name, history := range map[string]string{
		"an array has begun":   "submit a; submit b last=1 failure=a; fail a; retry a; finish a.2",
		"a workflow has begun": "submit a key=k in_progress=1; submit b any=a key=k in_progress=1; fail a; suspend b children=x; retry a",
		"a job has not begun":  "submit a; submit b failure=a cpus=200; fail a; retry a; finish a.2",
		"a dismissed step":     "submit a; suspend a children=x more=1; suspend a.2 cancel=x wait=w for=9s; retry a:x",
		"an array is ending":   "submit a last=1 deadline=1s; fail a_0; store slow; pass for=1s; retry a_0; store fast",
		"a parent is ready":    "submit a name=g; suspend a children=x; pause g; fail a:x; retry a:x",
		"a parked parent":      "submit a; suspend a children=x more=1 workflow=1 input=1; suspend a.2 children=x; pass for=11s",
		"a race is decided":    "submit a name=g; suspend a children=x,y wait=w among=x,y; pause g; fail a:x; retry a:x",
	} {
		assert.Nil(t, replay(t, strings.Split("start; "+history, "; ")), name)
	}
}

func TestRetry_ADependentWaitsAgainAfterItsOwnRetry(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsubmit b any=a\nfail a\nfail b\nretry_all\ntakeover")
	require.Equal(t, blocked, p.q.jobs["b"].state)
}

// panicking turns a failed assertion into a panic, so that a history can be shrunk.
type panicking struct{ testing.TB }

func (panicking) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func replay(t *testing.T, lines []string) any {
	return playHistory(t, len(lines), func(_ *player, n int) string { return lines[n] })
}

func playHistory(t *testing.T, length int, line func(p *player, n int) string) (failure any) {
	defer func() { failure = recover() }()
	p := newPlayer(t)
	p.t = panicking{t}
	for n := range length {
		if text := line(p, n); p.canPlay(strings.Fields(text)) {
			p.run(p.withRound(text))
			p.checkReload()
		}
	}

	p.run("store fast\npass for=1s\nunpause g\ndelete_periodic p")
	for round := 0; p.q.open > 0; round++ {
		open := p.q.list(&job.Query{Filter: job.Filter{States: job.States()[:succeeded]}}).Jobs
		require.Less(p.t, round, 100, "%s never ends: %s", open[0].ID, open[0].Reason)
		for _, j := range open {
			if j.Held {
				p.run("release " + j.ID)
			} else if j.Reason == job.ReasonWait {
				p.run(fmt.Sprintf("send %s signal=s id=%d", j.ID, round))
			}
		}
		p.endAll(offer.Finished, nil)
		p.run("pass for=5s")
	}
	return nil
}

// withRound adds its round to a line that names a running attempt.
func (p *player) withRound(line string) string {
	for _, field := range strings.Fields(line) {
		if _, runs := p.running[offer.TaskID(field)]; runs {
			return fmt.Sprint(line, " round=", p.given(offer.TaskID(field)).Round)
		}
	}
	return line
}

func (p *player) canPlay(fields []string) bool {
	switch fields[0] {
	case "finish", "fail", "suspend", "postpone", "progress", "park", "decline", "refuse", "lose":
		_, runs := p.running[offer.TaskID(fields[1])]
		return runs
	case "commit":
		return p.inFlight != nil
	case "leave":
		return p.callers[fields[1]] != nil
	case "restore":
		return p.saved != nil
	}
	return true
}

// checkReload compares the jobs with those of a second queue on the same store.
func (w *world) checkReload() {
	live := w.q
	if len(live.journal.entries)+len(live.journal.deletions) > 0 || w.inFlight != nil || live.hold.wanted != live.hold.stored {
		return
	}
	loaded := New(w.cfg)
	_, err := loaded.LoadOutline(w.now, w.outline(), w.epoch, nil)
	require.NoError(w.t, err)

	for _, id := range slices.Sorted(maps.Keys(live.jobs)) {
		a, b := live.jobs[id], loaded.jobs[id]
		require.Equal(w.t, []any{a.isWorkflow(), a.waiver()}, []any{b.isWorkflow(), b.waiver()}, id)
		was, is := a.reason(), b.reason()
		sameState := a.state == b.state && a.ending() == b.ending()
		inLine := func(r job.Reason) bool { return r == job.ReasonLimit || r == job.ReasonResources }
		switch {
		case sameState && was == is && (inLine(is) || is == job.ReasonBackoff || live.why(a) == loaded.why(b)):
		case b.isParked() && a.state == waiting && b.state == backingOff: // a probe is not stored
		case sameState && was == job.ReasonNoWorker && inLine(is): // nor is what probes have found
		case sameState && inLine(was) && inLine(is) && live.limits.keyOf(a) != nil: // nor which jobs of a key are in the window
		case a.state == backingOff && w.wasFull && a.run.notBefore != b.history().notBefore: // nor a delay for a full store
		default:
			w.t.Errorf("%s is %s (%s, ending: %t), and after a takeover %s (%s, ending: %t)",
				id, a.state.public(), was, a.ending(), b.state.public(), is, b.ending())
		}
	}
}
