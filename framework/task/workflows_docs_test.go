package task_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var refund = task.Workflow("refund", func(ctx context.Context, order string) (string, error) {
	approval, err := task.WaitSignal[bool](ctx, "manager", "approval", 48*time.Hour)
	if errors.Is(err, task.ErrNoSignal) || err == nil && !approval.Payload {
		return "refused", nil
	}
	if err != nil {
		return "", err
	}
	if err := task.Sleep(ctx, "cool-off", time.Second); err != nil {
		return "", err
	}
	return order + " approved by " + approval.Sender, nil
}).With(task.Options{Warm: true, Deadline: 72 * time.Hour})

var fastest = task.Func("fastest", func(ctx context.Context, text string) (int, error) {
	children := []*task.Child[int]{wordCount.Start(ctx, "a", text), wordCount.Start(ctx, "b", text)}
	first, err := task.WaitAny(ctx, "race", children...)
	if err != nil {
		return 0, err
	}
	children[1-first].Cancel()
	return children[first].Wait()
})

var review = task.Workflow("review", func(ctx context.Context, text string) (string, error) {
	count, approval := wordCount.Start(ctx, "count", text), refund.Start(ctx, "approval", text)
	first, err := task.WaitFirst(ctx, "race", task.Race{Children: []task.AnyChild{count, approval}, Signal: "stop", Timeout: time.Hour})
	if err != nil {
		return "", err
	}
	count.Cancel() // does nothing to a child that has ended
	approval.Cancel()
	switch {
	case first.Signal != nil:
		return "stopped by " + first.Signal.Sender, nil
	case first.TimedOut:
		return "too late", nil
	case first.Child == approval:
		return approval.Wait()
	}
	words, err := count.Wait()
	return fmt.Sprint(words, " words"), err
}).With(task.Options{Warm: true})

var trip = task.Workflow("trip", func(ctx context.Context, guest string) (string, error) {
	if err := releaseRoom.OnFailure(ctx, "room", guest); err != nil {
		return "", err
	}
	room, err := reserveRoom.Start(ctx, "room", guest).Wait()
	if err != nil {
		return "", err
	}
	_, err = task.WaitSignal[bool](ctx, "payment", "paid", 24*time.Hour)
	return room, err
}).With(task.Options{Warm: true})

var stay = task.Workflow("stay", func(ctx context.Context, guest string) (string, error) {
	if task.Version(ctx) < 1 {
		return reserveRoom.Start(ctx, "room", guest).Wait()
	}
	return reserveRoom.Start(ctx, "suite", "suite for "+guest).Wait()
}).WithVersion(1).With(task.Options{Warm: true})

var party = task.Workflow("party", func(ctx context.Context, rooms map[string]string) (int, error) {
	for i, guest := range slices.Sorted(maps.Keys(rooms)) {
		if _, err := reserveRoom.Start(ctx, fmt.Sprint("room-", i), rooms[guest]).Wait(); err != nil {
			return 0, err
		}
	}
	return len(rooms), nil
})

type Month struct {
	Customer string
	Number   int
	Due      time.Time
	Zone     string // such as Europe/Paris; JSON keeps only the offset of Due
	Paid     []int  // months that were paid in advance
}

// nextDue is a month later on the customer's clock, also when summer time begins.
func (m Month) nextDue() (time.Time, error) {
	zone, err := time.LoadLocation(m.Zone)
	if err != nil {
		return time.Time{}, err
	}
	return m.Due.In(zone).AddDate(0, 1, 0), nil
}

var bill = task.Workflow("bill", func(ctx context.Context, m Month) (string, error) {
	if err := task.Sleep(ctx, "due", time.Until(m.Due)); err != nil {
		return "", err
	}
	key := fmt.Sprint(m.Customer, "/", m.Number) // the payment service's idempotency key
	if err := refundFee.OnFailure(ctx, "fee", key); err != nil {
		return "", err
	}
	return chargeFee.Start(ctx, "fee", key).Wait()
}).With(task.Options{Warm: true})

var contract = task.Workflow("contract", func(ctx context.Context, m Month) (string, error) {
	for ; m.Number <= 24; m.Number++ {
		if _, err := bill.Start(ctx, fmt.Sprint("month-", m.Number), m).Wait(); err != nil {
			return "", err
		}
		due, err := m.nextDue()
		if err != nil {
			return "", err
		}
		m.Due = due
	}
	return "fulfilled", nil
}).With(task.Options{Warm: true})

var subscription = task.Workflow("subscription", func(ctx context.Context, m Month) (string, error) {
	if _, err := bill.Start(ctx, "bill", m).Wait(); err != nil {
		return "", err
	}
	for i := 0; !slices.Contains(m.Paid, m.Number); i++ {
		paid, err := task.WaitSignal[int](ctx, fmt.Sprint("paid-", i), "paid", 14*24*time.Hour)
		if errors.Is(err, task.ErrNoSignal) {
			return fmt.Sprint("lapsed in month ", m.Number), nil
		}
		if err != nil {
			return "", err
		}
		m.Paid = append(m.Paid, paid.Payload) // it may be for another month
	}
	m.Number++
	m.Paid = slices.DeleteFunc(m.Paid, func(month int) bool { return month < m.Number })
	due, err := m.nextDue()
	if err != nil {
		return "", err
	}
	m.Due = due
	return "", task.Continue(ctx, m)
}).With(task.Options{Warm: true})

var (
	chargeFee = task.Func("charge-fee", func(ctx context.Context, key string) (string, error) {
		return key + " in " + task.ID(ctx), nil
	}).With(task.Options{Warm: true, Local: true})
	refundFee = task.Func("refund-fee", func(_ context.Context, key string) (string, error) { return key, nil })
)

func TestDocsContract_DeclineUndoesOnlyItsMonth(t *testing.T) {
	run := new(task.Inline)
	chargeFee.StandIn(run, func(_ context.Context, key string) (string, error) {
		if key == "ann/13" {
			return "", task.Permanent(errors.New("declined"))
		}
		return key, nil
	})
	_, err := contract.RunInline(t.Context(), run, "ann", Month{Customer: "ann", Number: 1})
	require.ErrorContains(t, err, "declined")
	require.Contains(t, run.Calls, "ann:month-13:fee~cleanup")
	require.NotContains(t, run.Calls, "ann:month-12:fee~cleanup")
}

func TestDocsContract_KeepsTheHourInSummer(t *testing.T) {
	run := new(task.Inline)
	var hours []int
	bill.StandIn(run, func(_ context.Context, m Month) (string, error) {
		hours = append(hours, m.Due.Hour())
		return "", nil
	})
	due := time.Date(2020, time.January, 15, 9, 0, 0, 0, time.FixedZone("", 3600))
	_, err := contract.RunInline(t.Context(), run, "ann", Month{Number: 1, Due: due, Zone: "Europe/Paris"})
	require.NoError(t, err)
	require.Equal(t, slices.Repeat([]int{9}, 24), hours)
}

func TestDocsSubscription_KeepsAnEarlyPayment(t *testing.T) {
	var payments []job.Signal
	for _, month := range []string{"3", "1", "2"} {
		payments = append(payments, job.Signal{Name: "paid", ID: "paid-" + month, Payload: []byte(month)})
	}
	run := &task.Inline{Signals: map[string][]job.Signal{"ann": payments}}
	out, err := subscription.RunInline(t.Context(), run, "ann", Month{Customer: "ann", Number: 1})
	require.NoError(t, err)
	require.Equal(t, "lapsed in month 4", out)
}

func TestDocsSubscription_GoesOnFromItsSavedRound(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	require.NoError(t, subscription.Submit(ctx, jobs, "ann", Month{Customer: "ann", Number: 7}))
	err := jobs.SendSignal(ctx, "ann", job.Signal{Name: "paid", ID: "paid-7", Payload: []byte("7")})
	require.NoError(t, err)
	testenv.Eventually(t, "the next month is billed", func() bool {
		r, err := jobs.Lookup(ctx, "ann:@1:bill")
		return err == nil && r.Done
	})
	receipt, err := bill.Wait(ctx, jobs, "ann:@1:bill")
	require.NoError(t, err)
	require.Equal(t, "ann/8 in ann:@1:bill:fee", receipt)

	history, err := jobs.History(ctx, "ann")
	require.NoError(t, err)
	late, due := job.Signal{Name: "paid", Payload: []byte("7")}, job.Signal{Name: "paid", Payload: []byte("8")}
	run := &task.Inline{History: history, Signals: map[string][]job.Signal{"ann": {late, due}}}
	out, err := subscription.RunInline(ctx, run, "", Month{})
	require.NoError(t, err)
	require.Equal(t, "lapsed in month 9", out)
	require.ElementsMatch(t, []string{"ann", "ann:@2:bill", "ann:@2:bill:fee"}, slices.Collect(maps.Keys(run.Calls)))
}

// A slow stand-in loses the race against a timer.
func ExampleInline() {
	ctx := context.Background()
	run := &task.Inline{Now: time.Now()}
	wordCount.StandIn(run, func(ctx context.Context, text string) (int, error) {
		return 2, task.Sleep(ctx, "slow", 2*time.Hour)
	})
	fmt.Println(review.RunInline(ctx, run, "review-1", "to be")) // too late <nil>
	// Output: too late <nil>
}

var (
	reserveRoom = task.Func("reserve-room", func(_ context.Context, guest string) (string, error) { return "room of " + guest, nil })
	releaseRoom = task.Func("release-room", func(_ context.Context, guest string) (string, error) {
		if guest == "" {
			return "", task.Permanent(errors.New("no guest"))
		}
		return "released " + guest, nil
	})
)

func TestWaitFirst(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	out, err := review.Call(ctx, jobs, "", "to be")
	require.NoError(t, err)
	require.Equal(t, "2 words", out)

	out, err = review.RunInline(ctx, &task.Inline{Signals: map[string][]job.Signal{"r": {{Name: "stop", Sender: "ann"}}}}, "r", "to be")
	require.NoError(t, err)
	require.Equal(t, "stopped by ann", out)
}

func TestOnFailure(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	require.NoError(t, trip.Submit(ctx, jobs, "t", "ann"))
	testenv.Eventually(t, "the room is reserved", func() bool {
		r, err := jobs.Lookup(ctx, "t:room")
		return err == nil && r.Done
	})
	require.NoError(t, jobs.Cancel(ctx, "t"))
	_, err := trip.Wait(ctx, jobs, "t")
	require.ErrorIs(t, err, task.ErrKilled)
	out, err := releaseRoom.Wait(ctx, jobs, "t:room~cleanup")
	require.NoError(t, err)
	require.Equal(t, "released ann", out)

	run := &task.Inline{Signals: map[string][]job.Signal{"paid": {{Name: "paid"}}}}
	for id, fails := range map[string]bool{"paid": false, "unpaid": true} {
		_, err = trip.RunInline(ctx, run, id, "ann")
		require.Equal(t, fails, err != nil)
		require.Equal(t, fails, run.Calls[id+":room~cleanup"] != nil)
	}
}

func TestOnFailure_FailedCleanupIsAProblem(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	cluster := clustertest.Start(t, clustertest.Config{})
	jobs, _ := startLauncher(t, cluster)
	ctx := deadline(t)
	require.NoError(t, trip.Submit(ctx, jobs, "t", ""))
	await(ctx, t, jobs, "t", func(j job.Job) bool { return len(j.Children) > 0 })
	require.NoError(t, jobs.Cancel(ctx, "t"))
	_, err := trip.Wait(ctx, jobs, "t")
	require.ErrorContains(t, err, "clean-ups that did not succeed: room")

	masters, err := meros.NewClient(cluster.Node(0))
	require.NoError(t, err)
	defer masters.Close()
	testenv.Eventually(t, "it is listed", func() bool {
		var list json.RawMessage
		return masters.Do(ctx, "GET", "/problems", nil, &list) == nil && strings.Contains(string(list), "cleanup-failed")
	})
	var problems json.RawMessage
	require.NoError(t, masters.Do(ctx, "GET", "/problems", nil, &problems))
	require.Regexp(t, "meros batch retry '?t:room~cleanup'? --launcher functions", string(problems))
}

func TestDocsSnippetsOfWorkflowsRun(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	require.NoError(t, refund.Submit(ctx, jobs, "refund-17", "order 17"))
	err := jobs.SendSignal(ctx, "refund-17", job.Signal{Name: "approval", Payload: []byte("true"), Sender: "ann"})
	require.NoError(t, err)
	words, err := fastest.Call(ctx, jobs, "", "to be")
	require.NoError(t, err)
	require.Equal(t, 2, words)
	out, err := refund.Wait(ctx, jobs, "refund-17")
	require.NoError(t, err)
	require.Equal(t, "order 17 approved by ann", out)
	out, err = stay.Call(ctx, jobs, "", "ann")
	require.NoError(t, err)
	require.Equal(t, "room of suite for ann", out)

	guests, err := party.RunInline(ctx, nil, "", map[string]string{"ann": "1", "bob": "2", "eve": "3", "joe": "4"})
	require.NoError(t, err)
	require.Equal(t, 4, guests)

	page, err := os.ReadFile("../../docs/workflows.md")
	require.NoError(t, err)
	var source []byte
	for _, path := range []string{"workflows_docs_test.go", "../../examples/account/account.go", "../../examples/account/client.go"} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		source = append(source, text...)
	}
	flat := func(b []byte) string { return strings.Join(strings.Fields(string(b)), " ") }
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(page, -1) {
		if !strings.HasPrefix(flat(block[1]), "package main") { // TestDocsPrograms runs those
			require.Contains(t, flat(source), flat(block[1]))
		}
	}
}
