package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/client"
)

// Refusals that a program may want to handle, for errors.Is. No data have changed.
var (
	ErrInUse           = errors.New("a task uses the volume")
	ErrHeld            = errors.New("another call holds the volume") // or did, and died in the last 30 s
	ErrLost            = errors.New("the volume's data are lost")
	ErrSlaveAway       = errors.New("the volume's slave is neither connected nor marked gone")
	ErrUnsuitableSlave = errors.New("the slave might not keep the data whole")
	ErrNoRoom          = errors.New("no slave had room for the new volume in time")
	ErrBadArchive      = errors.New("the archive is unreadable, damaged or too large")
)

// refuse returns an error that matches cause, but has its own text.
func refuse(cause error, format string, args ...any) error {
	return volumeapi.Mark(fmt.Errorf(format, args...), cause)
}

// statusOf returns the HTTP status of a refusal, or zero.
func statusOf(err error) int {
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return refusal.Status
	}
	return 0
}

// mayHaveWorked reports whether a request has failed without a definite refusal.
func mayHaveWorked(err error) bool {
	unanswered := err != nil && statusOf(err) == 0
	return unanswered || errors.Is(err, doubt.Err)
}

// withDoubt gives the status 504 to the error of a change that may have been made.
func withDoubt(err error) error {
	if !mayHaveWorked(err) {
		return err
	}
	return asDoubt(err)
}

func asDoubt(err error) error {
	if !phrase.OutcomeUnknown.In(err.Error()) {
		err = fmt.Errorf("%w; %s", err, doubt.Unknown)
	}
	return volumeapi.Mark(err, &client.Error{Address: "volumes", Status: http.StatusGatewayTimeout, Message: err.Error()})
}

// insist sends the last request of a procedure up to three times, since giving up would undo or
// strand the earlier work. The request must be safe to repeat.
func insist(ctx context.Context, send func() error) error {
	var inDoubt error
	for attempt := 1; ; attempt++ {
		err := send()
		if err == nil {
			return nil
		}
		if mayHaveWorked(err) {
			inDoubt = withDoubt(err)
		}
		if isFinal(err) || attempt == 3 || !retry.Sleep(ctx, time.Second) {
			return cmp.Or(inDoubt, err)
		}
	}
}

// isFinal reports whether a repeated request would get the same refusal.
func isFinal(err error) bool {
	status := statusOf(err)
	return status != 0 && status < http.StatusInternalServerError
}
