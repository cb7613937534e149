package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/task"
)

const (
	// signalsPerRound keeps a round well below its limits, 100 signals and 64 KiB.
	signalsPerRound = 10
	// maxReplyBytes has room for the replies of several rounds, so that a slow sender still finds its own.
	maxReplyBytes = 4 << 10
)

// An Account is the input of each round.
type Account struct {
	Name    string
	Balance int64
	Replies []Reply // the latest, oldest first
}

// A Reply answers the signal with the same ID.
type Reply struct {
	ID       string
	Accepted bool
	Balance  int64
}

// A View is what the account shows to readers.
type View struct{ Balance int64 }

// A Transfer is a request to the bank, which carries out each Key only once.
type Transfer struct {
	Key   string
	Cents int32
}

var transfer = task.Func("transfer", func(ctx context.Context, t Transfer) (struct{}, error) {
	task.Logger(ctx).Info("a real program would call its bank here", "key", t.Key, "cents", t.Cents)
	return struct{}{}, nil
}).With(task.Options{Warm: true})

var account = task.Workflow("account", func(ctx context.Context, a Account) (int64, error) {
	// Saving on the way out keeps a replay from showing the earlier balances again.
	defer func() { _ = task.SaveCheckpoint(ctx, View{a.Balance}) }()

	var timeout time.Duration // none for the first signal
	for i := range signalsPerRound {
		s, err := task.WaitSignal[int32](ctx, fmt.Sprint("request-", i), "transfer", timeout)
		if errors.Is(err, task.ErrNoSignal) {
			break
		}
		if err != nil {
			return 0, err
		}
		timeout = -1 // take only what has arrived, because the replies appear when the round ends

		accepted := a.Balance+int64(s.Payload) >= 0
		if accepted {
			t := Transfer{Key: a.Name + "/transfer/" + s.ID, Cents: s.Payload}
			if _, err := transfer.Start(ctx, fmt.Sprint("transfer-", i), t).Wait(); err != nil {
				return 0, err
			}
			a.Balance += int64(s.Payload)
		}
		a.addReply(Reply{ID: s.ID, Accepted: accepted, Balance: a.Balance})
	}
	return 0, task.Continue(ctx, a)
}).With(task.Options{Warm: true})

// addReply drops the oldest replies beyond maxReplyBytes.
func (a *Account) addReply(r Reply) {
	a.Replies = append(a.Replies, r)
	for {
		encoded, _ := json.Marshal(a.Replies) // every field encodes
		if len(encoded) <= maxReplyBytes {
			return
		}
		a.Replies = a.Replies[1:]
	}
}
