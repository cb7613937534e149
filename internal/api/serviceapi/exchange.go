package serviceapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const (
	maxSilence = 30 * time.Second
	maxAnswer  = 256 << 20
)

// An outcome says what has become of one attempt.
type outcome int

const (
	answered    outcome = iota // it was carried out, or refused
	unavailable                // it was not carried out; a leader may come
	absent                     // the node does not have the framework
	interrupted                // it may have been carried out
	failed                     // waiting does not help
)

type answer struct {
	outcome   outcome
	err       error // unless it was answered
	status    int
	header    http.Header
	body      []byte
	sentToken bool
}

// exchange sends a request once, which client.Client.Do does not promise.
func exchange(ctx context.Context, to *client.Client, method, path string, body []byte) answer {
	ctx, cancel := silence.Limit(ctx, maxSilence)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, path, bytes.NewReader(body))
	if err != nil {
		return answer{outcome: failed, err: err}
	}
	req.Header.Set("Content-Type", "application/json")

	resp, err := to.RoundTrip(req)
	if err != nil {
		return answer{outcome: outcomeOfError(err), err: err}
	}
	defer resp.Body.Close()

	a := answer{status: resp.StatusCode, header: resp.Header, sentToken: resp.Request.Header.Get("Authorization") != ""}
	a.body, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch {
	case err != nil:
		return answer{outcome: interrupted, err: err}
	case len(a.body) > maxAnswer:
		return answer{outcome: failed, err: fmt.Errorf("the answer is larger than %d MiB", maxAnswer>>20)}
	case a.status >= http.StatusMultipleChoices:
		a.classifyRefusal()
	}
	return a
}

func outcomeOfError(err error) outcome {
	op, isOp := errors.AsType[*net.OpError](err)
	_, fromRequest := err.(*url.Error) // errors in finding the leader are wrapped
	switch {
	case errors.Is(err, client.ErrNoLeader), isOp && op.Op == "dial":
		return unavailable
	case errors.As(err, new(*client.SecurityError)):
		return failed
	case !fromRequest:
		return unavailable
	}
	return interrupted
}

// classifyRefusal reads more than the status, because frameworks answer 503 in several cases.
func (a *answer) classifyRefusal() {
	var said struct{ Message, Error, Reason string }
	_ = json.Unmarshal(a.body, &said) // nodes answer in plain text, and masters with Error
	text := cmp.Or(said.Message, said.Error, fmt.Sprintf("%.1000s", bytes.TrimSpace(a.body)), http.StatusText(a.status))
	a.err = errors.New(text)
	fromFramework := said.Message != ""
	if !fromFramework {
		a.body = messageBody(text)
	}

	storeFull := said.Reason == offer.ReasonLimitReached.String() || phrase.StoreFull.In(text)
	switch {
	case a.header.Get(hosted.FailedHeader) != "":
		a.outcome = failed
	case a.status == http.StatusNotFound && !fromFramework:
		a.outcome = absent
	case doubt.InAnswer(a.status, a.header, text):
		a.outcome = interrupted
	case a.status != http.StatusServiceUnavailable, storeFull:
		a.outcome = answered
	default:
		a.outcome = unavailable
	}
}

func messageBody(text string) []byte {
	body, _ := json.Marshal(map[string]string{"message": text}) // strings always encode
	return body
}
