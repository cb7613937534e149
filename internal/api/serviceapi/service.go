package serviceapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/client"
)

// A Service is the API of one framework. It keeps no connection of its own.
type Service struct {
	Masters *client.Client
	Name    string
	// NewError makes the framework's own type of error from an answer, whose body is JSON with a message.
	NewError func(status int, body []byte) error
}

// A Request is sent again until a leader answers it.
type Request struct {
	Method, Path string
	In, Out      any // JSON; either may be nil
	// Once keeps it from being repeated after it may have been carried out.
	Once bool
}

// Do returns the headers of a successful answer. It waits for a leader until ctx ends. An error has the
// status 504 if a change may have been made, and matches client.ErrNotFound only if the framework
// itself has said so.
func (s Service) Do(ctx context.Context, q Request) (http.Header, error) {
	if s.Masters == nil || s.Name == "" {
		return nil, errors.New("NewClient needs a client of the masters, and the name of the framework")
	}
	var body []byte
	if q.In != nil {
		var err error
		if body, err = json.Marshal(q.In); err != nil {
			return nil, err
		}
	}

	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	inDoubt, why := false, "the request was not sent"
	for ctx.Err() == nil {
		a := s.attempt(ctx, q, body)
		inDoubt = inDoubt || a.outcome == interrupted && q.Method != http.MethodGet
		deletedEarlier := inDoubt && q.Method == http.MethodDelete && a.status == http.StatusNotFound
		switch {
		case a.outcome == answered && deletedEarlier:
			return a.header, nil
		case a.outcome == answered:
			return a.header, s.decode(a, q.Out)
		case a.outcome == failed, inDoubt && q.Once:
			return nil, s.giveUp(inDoubt, a.err)
		}

		if ctx.Err() == nil || backoff.Peek() == backoff.First { // otherwise the last attempt says more
			why = a.err.Error()
		}
		backoff.Wait(ctx)
	}
	return nil, s.giveUp(inDoubt, fmt.Errorf("%s: %w", why, context.Cause(ctx)))
}

// attempt asks the leading master's node, and then the address that the framework has registered.
func (s Service) attempt(ctx context.Context, q Request, body []byte) answer {
	name := url.PathEscape(s.Name)
	first := exchange(ctx, s.Masters, q.Method, "/service/"+name+q.Path, body)
	failedOnNode := first.outcome == failed && first.status != 0 // without an answer, sentToken says nothing
	if first.outcome != absent && !failedOnNode {
		return first
	}

	address, err := LookUp(ctx, s.Masters, name)
	switch {
	case err != nil && failedOnNode:
		return first
	case errors.Is(err, client.ErrNotFound):
		return answer{outcome: absent, err: errors.New("no framework of that name is connected to the masters")}
	case errors.As(err, new(*client.Error)):
		return answer{outcome: failed, err: err}
	case err != nil:
		return answer{outcome: unavailable, err: err}
	case first.sentToken && !address.Verified:
		return answer{outcome: failed, err: fmt.Errorf("it says that it is at %s, but the masters do not vouch for its name, "+
			"so it does not get your token", address.URL)}
	}

	instance, err := s.Masters.Service(address.URL)
	if err != nil {
		return answer{outcome: failed, err: err}
	}
	defer instance.Close()
	return exchange(ctx, instance, q.Method, q.Path, body)
}

func (s Service) decode(a answer, out any) error {
	switch {
	case a.status == http.StatusNotFound:
		return withCause{s.NewError(a.status, a.body), client.ErrNotFound}
	case a.status >= http.StatusMultipleChoices:
		return s.NewError(a.status, a.body)
	case out == nil:
		return nil
	}
	if err := json.Unmarshal(a.body, out); err != nil {
		return fmt.Errorf("decode the answer of framework %s: %w", s.Name, err)
	}
	return nil
}

func (s Service) giveUp(inDoubt bool, cause error) error {
	status, text := http.StatusServiceUnavailable, fmt.Sprintf("framework %.80q is not available: %v", s.Name, cause)
	if inDoubt {
		status, text = http.StatusGatewayTimeout, doubt.Unknown+": "+text
	}
	return withCause{s.NewError(status, messageBody(text)), cause}
}

// withCause reads like the framework's error, and also matches its cause.
type withCause struct {
	error
	cause error
}

func (e withCause) Unwrap() []error { return []error{e.error, e.cause} }
