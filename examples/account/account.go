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
	Bank    string // its URL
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

var transfer = task.Func("transfer", callBank).With(task.Options{Warm: true})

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

		t := Transfer{Bank: a.Bank, Key: a.Name + "/transfer/" + s.ID, Cents: s.Payload}
		decision, err := transfer.Start(ctx, fmt.Sprint("transfer-", i), t).Wait()
		if _, stepFailed := errors.AsType[*task.Error](err); stepFailed {
			continue // no reply, because the bank may have carried it out
		}
		if err != nil {
			return 0, err // such as task.ErrSuspended
		}
		a.Balance = decision.Balance // not a sum, because the bank ignores a repeated key
		a.addReply(Reply{ID: s.ID, Accepted: decision.Accepted, Balance: a.Balance})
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
