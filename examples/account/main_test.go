package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(functions)
	os.Exit(m.Run())
}

// inBackground runs f until the test ends.
func inBackground(t *testing.T, f func(context.Context) error) {
	var wg sync.WaitGroup
	wg.Go(func() { assert.NoError(t, f(t.Context())) })
	t.Cleanup(wg.Wait)
}

func startLauncher(t *testing.T) *launcher.Launcher {
	cluster := clustertest.Start(t, clustertest.Config{})
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	inBackground(t, func(ctx context.Context) error { return jobs.Run(ctx, cluster.Framework("accounts")) })
	return jobs
}

func request(id, payload string) job.Signal {
	return job.Signal{Name: "transfer", ID: id, Payload: []byte(payload)}
}

func newAccount(t *testing.T) Account {
	bank := httptest.NewServer(newBank())
	t.Cleanup(bank.Close)
	return Account{Name: "ann", Bank: bank.URL}
}

func TestHandler(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	inBackground(t, func(ctx context.Context) error { return run(ctx, listener) })
	ask := func(method, path string) string {
		r, err := http.NewRequest(method, "http://"+listener.Addr().String()+path, nil)
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return fmt.Sprintf("%d %s", response.StatusCode, body)
	}

	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	commands := regexp.MustCompile(`curl -X (\w+) 'localhost:8080(.*)'\n(.*\n)`).FindAllStringSubmatch(string(readme), -1)
	require.Len(t, commands, 4)
	for _, c := range commands {
		require.Equal(t, "200 "+c[3], ask(c[1], c[2]))
	}

	require.Regexp(t, "^404", ask("GET", "/accounts/bob"))
	require.Regexp(t, "^409", ask("PUT", "/accounts/ann/transfers/1?cents=7"))
	require.Regexp(t, "^400.*cents", ask("PUT", "/accounts/ann/transfers/3?cents=many"))
	require.Regexp(t, "^400.*name", ask("PUT", "/accounts/ann:step/transfers/3?cents=1"))
}

func TestAccount_KeysDoNotDependOnTheOrder(t *testing.T) {
	a, b := request("a", "1"), request("b", "2")
	for _, signals := range [][]job.Signal{{a, b}, {b, a}} {
		inline := &task.Inline{Signals: map[string][]job.Signal{"ann": signals}}
		var got []Transfer
		transfer.StandIn(inline, func(_ context.Context, t Transfer) (Decision, error) {
			got = append(got, t)
			return Decision{}, nil
		})
		_, err := account.RunInline(t.Context(), inline, "ann", Account{Name: "ann"})
		require.ErrorContains(t, err, "would never end")
		require.ElementsMatch(t, []Transfer{{Key: "ann/transfer/a", Cents: 1}, {Key: "ann/transfer/b", Cents: 2}}, got)
	}
}

// The bank has seen each request, and the launcher knows none of their IDs, as after 10,000 later ones.
func TestAccount_ForgottenRequestKeepsItsOutcome(t *testing.T) {
	t.Parallel()
	ctx, jobs := t.Context(), startLauncher(t)
	ann := newAccount(t)
	requests := []struct {
		id       string
		cents    int32
		accepted bool
	}{{"declined", -1, false}, {"deposit", 500, true}, {"withdrawal", -400, true}}
	for _, r := range requests {
		decision, err := callBank(ctx, Transfer{Bank: ann.Bank, Key: "ann/transfer/" + r.id, Cents: r.cents})
		require.NoError(t, err)
		ann.Balance = decision.Balance
	}

	for _, r := range slices.Backward(requests) {
		require.NoError(t, signalOrStart(ctx, jobs, ann, request(r.id, fmt.Sprint(r.cents))))
		reply, err := awaitReply(ctx, jobs, "ann", r.id)
		require.NoError(t, err, r.id)
		assert.Equal(t, Reply{ID: r.id, Accepted: r.accepted, Balance: 100}, reply)
	}
}

func TestAccount_CancelledStepGetsNoReply(t *testing.T) {
	t.Parallel()
	ctx, jobs := t.Context(), startLauncher(t)
	ann := Account{Name: "ann"} // without a bank, the step keeps failing
	require.NoError(t, signalOrStart(ctx, jobs, ann, request("a", "1")))
	testenv.Eventually(t, "the step is cancelled", func() bool { return jobs.Cancel(ctx, "ann:transfer-0") == nil })

	_, err := awaitReply(ctx, jobs, "ann", "a")
	require.ErrorIs(t, err, errNoReply)
}

func TestAccount_RepliesAreBounded(t *testing.T) {
	var a Account
	for i := range int64(100) {
		a.addReply(Reply{ID: fmt.Sprintf("%042d", i), Balance: i})
	}
	encoded, err := json.Marshal(a.Replies)
	require.NoError(t, err)
	require.LessOrEqual(t, len(encoded), maxReplyBytes)
	require.Greater(t, len(a.Replies), 3*signalsPerRound)
	require.EqualValues(t, 99, a.Replies[len(a.Replies)-1].Balance)
}

func TestAccount_OutlivesABadSignal(t *testing.T) {
	t.Parallel()
	ctx, jobs := t.Context(), startLauncher(t)
	ann := newAccount(t)
	park := func(id string) {
		require.NoError(t, signalOrStart(ctx, jobs, ann, request(id, `"2"`)))
		for j, err := range jobs.Watch(ctx, "ann") {
			require.NoError(t, err)
			require.False(t, j.State.Ended(), j.Error)
			if j.Reason == job.ReasonParked {
				return
			}
		}
	}

	park("bad")
	require.NoError(t, signalOrStart(ctx, jobs, ann, request("good", "2")))
	require.NoError(t, jobs.Skip(ctx, "ann"))
	reply, err := awaitReply(ctx, jobs, "ann", "good")
	require.NoError(t, err)
	require.Equal(t, Reply{ID: "good", Accepted: true, Balance: 2}, reply)
	_, err = awaitReply(ctx, jobs, "ann", "bad")
	require.ErrorIs(t, err, errNoReply)

	park("worse")
	require.NoError(t, signalOrStart(ctx, jobs, ann, request("unread", "1")))
	require.NoError(t, jobs.Cancel(ctx, "ann"))
	_, err = awaitReply(ctx, jobs, "ann", "unread")
	require.ErrorIs(t, err, errEnded)
	view, err := query(ctx, jobs, "ann")
	require.NoError(t, err)
	require.Equal(t, View{Balance: 2}, view)
}
