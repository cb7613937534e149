package queue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// An inbox plays the workflow a. Each round starts some children, has a list of waits, and continues.
type inbox struct {
	*player
	random *rand.Rand
	waits  []envelope.Wait // without the children, which are those that have not won yet

	answers   map[string]string // by round and wait: what any attempt has got
	read      []int             // the IDs of the signals, in the order of their first reading
	confirmed []int
	sent      int
	taken     int // answers that attempts have taken
}

var inboxChildren = []string{"c0", "c1", "c2", "c3"}

func newInbox(t *testing.T, random *rand.Rand) *inbox {
	b := &inbox{player: runningWorkflow(t), random: random, answers: map[string]string{}}
	for i := range 2 * len(inboxChildren) {
		w := envelope.Wait{ID: fmt.Sprint("w", i), Signal: "op"}
		if i%2 == 1 {
			w.Any, w.Signal = inboxChildren, []string{"", "op"}[random.IntN(2)]
		}
		b.waits = append(b.waits, w)
	}
	return b
}

func (b *inbox) send() {
	b.sent++
	id := b.sent
	signal := &job.Signal{Name: "op", ID: strconv.Itoa(id), Payload: []byte(strings.Repeat("1", minKeptPrefix))}
	b.request(Action{Admin: &Admin{Op: Send, ID: "a", Signal: signal}}, nil, func(_ Answer, err error) {
		if err == nil {
			b.confirmed = append(b.confirmed, id)
		}
	})
}

// note checks that a wait has one answer in all attempts, and that signals are read in order and once.
func (b *inbox) note(round int, a *envelope.Answer) {
	key, got := fmt.Sprint(round, "/", a.ID), a.Child
	if a.Received != nil {
		got = a.Received.ID
	}
	if first, seen := b.answers[key]; seen {
		require.Equal(b.t, first, got, "the answer to %s has changed", key)
		return
	}
	b.answers[key] = got

	if a.Received != nil {
		id, _ := strconv.Atoi(got)
		require.True(b.t, len(b.read) == 0 || id > b.read[len(b.read)-1], "%s reads signal %d after %v", key, id, b.read)
		b.read = append(b.read, id)
	}
}

// execute runs the workflow's code, and returns its suspension.
func (b *inbox) execute(given *envelope.Attempt, taken *envelope.Taken) envelope.Report {
	r := envelope.Report{Kind: envelope.Suspended, Program: "old", Round: given.Round}
	if len(given.Children) < len(inboxChildren) {
		var children []envelope.Child
		for _, key := range inboxChildren {
			children = append(children, envelope.Child{Key: key, Task: sparse.Encode(new(warmFunction(key, "step")))})
		}
		require.NoError(b.t, r.SetChildren(children))
		r.More = true
		return r
	}
	if checkpoint := string(given.Checkpoint); checkpoint != "" {
		read, _ := strconv.Atoi(checkpoint)
		require.LessOrEqual(b.t, read, len(given.Answers), "the checkpoint is ahead of the answers")
	}

	racing := slices.Clone(inboxChildren)
	for i, w := range b.waits {
		if w.Any != nil {
			w.Any = racing
		}
		var answer *envelope.Answer
		if i < len(given.Answers) {
			answer = &given.Answers[i]
			require.Equal(b.t, w.ID, answer.ID)
		} else if answer = given.TakeKnown(&w); answer != nil {
			taken.Add(answer)
			b.taken++
		} else {
			r.Wait = &w
			return r
		}
		b.note(given.Round, answer)
		racing = slices.DeleteFunc(racing, func(key string) bool { return key == answer.Child })
		r.Progress = &envelope.Progress{Checkpoint: []byte(strconv.Itoa(i + 1))}
	}
	r.Next = []byte("1")
	return r
}

// endAttempt runs the workflow's attempt, with or without a mishap.
func (b *inbox) endAttempt(id offer.TaskID, mishap int) {
	const (
		olderWorker = iota
		olderLauncher
		lost
		lostAfterProgress
		progressFirst
		crashed
		postponed
		failed
	)
	given := b.given(id)
	if mishap == olderWorker {
		given.Known = nil
	}
	taken := envelope.Taken{After: len(given.Answers), Program: "old"}
	r := b.execute(&given, &taken)
	send := func(state offer.State, r envelope.Report) {
		r.Round = given.Round
		if len(taken.Answers) > 0 {
			r = *taken.Enclose(r)
		}
		if mishap == olderLauncher { // it has taken over, and skips the field
			r.Taken = nil
		}
		b.report(id, state, r.Encode())
	}

	if mishap == lostAfterProgress || mishap == progressFirst {
		send(offer.Running, envelope.Report{Kind: envelope.Running, Progress: r.Progress})
		b.settle()
	}
	switch {
	case mishap == lost, mishap == lostAfterProgress:
		b.report(id, offer.Gone, nil)
	case mishap == crashed:
		b.report(id, offer.Failed, nil)
	case mishap == postponed:
		send(offer.Failed, envelope.Report{Kind: envelope.Postponed, Program: "old", Progress: r.Progress})
	case mishap == failed && b.q.index.openChildren(b.q.jobs["a"]) == 0: // a failure would cancel them
		send(offer.Failed, envelope.Report{Kind: envelope.Error, Program: "old", Permanent: true, Progress: r.Progress})
	default:
		send(offer.Failed, r)
	}
}

func (b *inbox) endAny(mishap int) {
	running := b.runningIDs()
	if len(running) == 0 {
		return
	}
	if id := running[b.random.IntN(len(running))]; strings.Contains(string(id), ":") {
		b.report(id, offer.Finished, []byte("1"))
	} else {
		b.endAttempt(id, mishap)
	}
}

func (b *inbox) move() {
	const mishaps = 12 // the last ones are none
	switch n := b.random.IntN(20); {
	case n < 4:
		b.send()
	case n < 10:
		b.endAny(b.random.IntN(mishaps))
	case n < 14:
		b.pass([]time.Duration{time.Millisecond, time.Millisecond, time.Second, 6 * time.Second}[b.random.IntN(4)])
	case n == 14:
		if b.inFlight != nil && b.random.IntN(2) == 0 {
			b.apply(b.inFlight)
		}
		b.lead()
	case n == 15:
		b.slowStore = !b.slowStore
		b.noPatches = b.sent%8 == 7
	case n == 16:
		b.retryIfFailed()
	case b.inFlight != nil:
		b.finishCommit()
	}
	b.settle()
	b.check()
}

func (b *inbox) retryIfFailed() {
	if b.q.jobs["a"].settled() {
		b.run("retry a")
	}
}

// drain lets the workflow read all that was confirmed.
func (b *inbox) drain() {
	const noMishap = -1
	b.slowStore = false
	b.pass(time.Second)
	wanted := slices.Clone(b.confirmed)
	isUnread := func(id int) bool { return !slices.Contains(b.read, id) }
	for turn := 0; slices.ContainsFunc(wanted, isUnread); turn++ {
		require.Less(b.t, turn, 2000, "of the signals %v, only %v are read", wanted, b.read)
		b.retryIfFailed()
		b.endAny(noMishap)
		b.pass(time.Second)
		b.check()
	}
}

// Attempts take answers while signals come, children end, the store is slow, leaders change, and
// attempts are lost, fail or meet the last release.
func TestKnown_RandomHistories(t *testing.T) {
	taken := 0
	eachSeed(t, 12, 150, func(seed uint64, random *rand.Rand) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newInbox(t, random)
			for range 300 {
				b.move()
			}
			b.drain()
			taken += b.taken
		})
	})
	require.Positive(t, taken)
}

// withUnread ends while a.2 runs. It has the signals 1 and 2, and has not waited yet.
func withUnread(t *testing.T) *player {
	p := runningWorkflow(t)
	p.run("send a signal=op id=1\nsend a signal=op id=2\npass for=1ms")
	p.act("a", "suspend more=1")
	return p
}

func takenSignals(ids ...string) (t envelope.Taken) {
	for i, id := range ids {
		t.Answers = append(t.Answers, envelope.TakenAnswer{ID: fmt.Sprint("w", i), Signal: "op", Received: id})
	}
	return t
}

func (p *player) endWithTaken(taken envelope.Taken, r envelope.Report) {
	p.report(p.attemptOf("a"), offer.Failed, taken.Enclose(r).Encode())
	p.settle()
	p.check()
}

func TestKnown_AnswersThatDoNotFitStoreNothing(t *testing.T) {
	for name, spoil := range map[string]func(*player, *envelope.Taken){
		"ReadTwice":     func(_ *player, t *envelope.Taken) { t.Answers[1].Received = "1" },
		"UnknownSignal": func(_ *player, t *envelope.Taken) { t.Answers[1].Received = "3" },
		"OtherName":     func(_ *player, t *envelope.Taken) { t.Answers[1].Signal = "other" },
		"RepeatedID":    func(_ *player, t *envelope.Taken) { t.Answers[1].ID = "w0" },
		"InvalidID":     func(_ *player, t *envelope.Taken) { t.Answers[1].ID = droppedWait },
		"UnknownChild":  func(_ *player, t *envelope.Taken) { t.Answers[1] = envelope.TakenAnswer{ID: "w1", Child: "x"} },
		"Timeout":       func(_ *player, t *envelope.Taken) { t.Answers[1].Received = "" },
		"Gap":           func(_ *player, t *envelope.Taken) { t.After = 1 },
		"Restored":      func(p *player, _ *envelope.Taken) { p.q.jobs["a"].run.preRestore = 2 },
	} {
		t.Run(name, func(t *testing.T) {
			p, taken := withUnread(t), takenSignals("1", "2")
			spoil(p, &taken)
			p.endWithTaken(taken, envelope.Report{Kind: envelope.Suspended, Next: []byte("1")})

			next := p.given("a.3")
			require.Empty(t, next.Answers)
			require.Zero(t, next.Round)
			require.Len(t, next.Known.Signals, 2)
		})
	}
}

func TestKnown_SkipDropsATakenSignalThatDoesNotDecode(t *testing.T) {
	p := withUnread(t)
	bad := envelope.Report{Kind: envelope.Postponed, Fault: envelope.FaultSignal, Program: "old", Difference: new(envelope.Waiver)}
	bad.Difference.Waits.Add(0)
	p.endWithTaken(takenSignals("1"), bad)
	p.run("takeover\nskip a")

	next := p.given("a.3")
	require.Equal(t, "2", next.TakeKnown(&envelope.Wait{ID: "w0", Signal: "op"}).Received.ID)
}

// A retry keeps a failure or a timeout after which the workflow has stored a wait.
func TestKnown_TakenAnswerHandlesWhatPrecededIt(t *testing.T) {
	p := withUnread(t)
	p.act("a", "suspend children=bad")
	p.run("fail a:bad permanent=1")
	p.act("a", "suspend wait=late signal=never for=1s")
	p.run("pass for=1s")

	taken := takenSignals("1")
	taken.After = 1
	taken.Failures.Add(0)
	p.endWithTaken(taken, envelope.Report{Kind: envelope.Error, Permanent: true})
	p.run("takeover\nretry a")

	next := p.given(p.attemptOf("a"))
	require.False(t, next.Children[0].Restart)
	require.Len(t, next.Answers, 2)
}

func TestKnown_IsWithheldFromAWaitThatKeepsItsTimeout(t *testing.T) {
	p := withUnread(t)
	p.act("a", "suspend wait=w signal=late for=1s")
	p.run("hold a\nskip a\npass for=2s\nsend a signal=late\npass for=1ms\nrelease a")
	require.Nil(t, p.given("a.3").Known)
	require.Contains(t, p.act("a", "suspend wait=w signal=late for=1s"), "w=over")
}

// The store has not confirmed the end of x, which precedes the signal.
func TestKnown_EndsBeforeAnUnsettledChild(t *testing.T) {
	p := withUnread(t)
	p.act("a", "suspend children=x more=1")
	p.run("pass for=1ms\nstore slow\nfinish a:x\npass for=1ms\nsend a signal=stop\npass for=1ms")

	p.step(Tick{}) // the queue learns the time

	known := p.q.knownFor(p.q.jobs["a"])
	require.Equal(t, []int{0}, known.Ended)
	require.Len(t, known.Signals, 2)
}
