package task

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
)

// AnyChild is a *Child with any type of result.
type AnyChild interface {
	// ID is the child's ID in the launcher.
	ID() string
	// Cancel is Child.Cancel.
	Cancel()
	key() (string, error)
}

func (c *Child[Out]) key() (string, error) {
	if c.err != nil {
		return "", c.err
	}
	return c.outcome.Key, nil
}

// A Race lists what [WaitFirst] waits for. At least one field must be set.
type Race struct {
	// Children win by ending, with or without success. There may be MaxWaitAny.
	Children []AnyChild
	// Signal is the name of a signal. The race consumes one only if that wins.
	Signal string
	// Timeout is up to a year; 0 means none, and a negative one has passed already.
	Timeout time.Duration
}

// A Winner is how a Race has ended. Exactly one field is set.
type Winner struct {
	// Child is one of Race.Children, and can be compared with them. Its Wait returns at once.
	Child AnyChild
	// Signal has its payload as JSON.
	Signal   *Signal[json.RawMessage]
	TimedOut bool
}

// WaitFirst suspends the calling function, as Sleep does, until the first part of a race happens.
// Each id gets one answer, which is the same in every attempt. Children that lose go on, and the call
// ends only after them, unless it cancels them.
func WaitFirst(ctx context.Context, id string, race Race) (Winner, error) {
	if len(race.Children) == 0 && race.Signal == "" && race.Timeout == 0 {
		return Winner{}, refuseWait(ctx, id, errors.New("its race is empty (allowed: children, a signal, a timeout, or several of them)"))
	}
	w := envelope.Wait{ID: id, Signal: race.Signal, For: race.Timeout}
	for _, c := range race.Children {
		key, err := c.key()
		if err != nil {
			return Winner{}, err
		}
		w.Any = append(w.Any, key)
	}
	answer, err := await(ctx, w)
	if err != nil {
		return Winner{}, err
	}
	if got := answer.Received; got != nil { // an early release's answer may name a child too, and has consumed the signal
		return Winner{Signal: &Signal[json.RawMessage]{Payload: got.Payload, ID: got.ID, Sender: got.Sender, Time: got.Time}}, nil
	}
	if i := slices.Index(w.Any, answer.Child); i >= 0 {
		return Winner{Child: race.Children[i]}, nil
	}
	return Winner{TimedOut: true}, nil
}
