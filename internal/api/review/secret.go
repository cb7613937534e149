package review

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/auth/taskcred"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

// SecretPath is the master's route from which slaves fetch secrets.
const SecretPath = "/access/secret"

// A SecretRequest asks for one secret of a task that is starting.
type SecretRequest struct {
	Framework offer.FrameworkID `json:"framework"`
	Task      offer.TaskID      `json:"task"`
	Name      string            `json:"name"`
	Ticket    string            `json:"ticket"`
}

// A SecretValue is the answer to a SecretRequest, and the body that sets a secret.
type SecretValue struct {
	Value offer.Secret `json:"value"`
}

// FetchSecret asks the leader until it answers or ctx ends. Its errors name the secret.
func (c *Client) FetchSecret(ctx context.Context, q SecretRequest) (offer.Secret, error) {
	body, _ := json.Marshal(q) // plain data
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: retryAfter}
	for {
		value, final, err := c.fetchOnce(ctx, q.Name, body)
		if final {
			return value, err
		}
		if !backoff.Wait(ctx) {
			return nil, fmt.Errorf("secret %q: no master answered: %w", q.Name, err)
		}
	}
}

func (c *Client) fetchOnce(ctx context.Context, name string, body []byte) (_ offer.Secret, final bool, _ error) {
	select {
	case c.asking <- struct{}{}:
		defer func() { <-c.asking }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	masters := c.cfg.Masters(ctx)
	if len(masters) == 0 {
		return nil, false, errors.New("no master is known")
	}
	resp, text, err := c.post(ctx, masters[0], SecretPath, body)
	if err != nil {
		return nil, false, err
	}
	var answer struct {
		SecretValue
		Error string `json:"error"`
	}
	_ = json.Unmarshal(text, &answer) // an unreadable answer has neither field
	switch status := resp.StatusCode; {
	case status == http.StatusOK && len(answer.Value) > 0:
		return answer.Value, true, nil
	case status/100 != 4 || status == http.StatusTooManyRequests:
		return nil, false, fmt.Errorf("master %s answers %s", masters[0], resp.Status)
	case answer.Error != "":
		return nil, true, errors.New(answer.Error)
	}
	return nil, true, fmt.Errorf("secret %q: master %s answers %s", name, masters[0], resp.Status)
}

// TaskCredentials asks the leader once.
func (c *Client) TaskCredentials(ctx context.Context, q taskcred.Question) (taskcred.Answer, error) {
	select {
	case c.asking <- struct{}{}:
		defer func() { <-c.asking }()
	case <-ctx.Done():
		return taskcred.Answer{}, ctx.Err()
	}
	masters := c.cfg.Masters(ctx)
	if len(masters) == 0 {
		return taskcred.Answer{}, errors.New("no master is known")
	}
	body, _ := json.Marshal(q) // plain data
	resp, text, err := c.post(ctx, masters[0], taskcred.MasterPath, body)
	if err != nil {
		return taskcred.Answer{}, err
	}
	return taskcred.Parse(resp.StatusCode, text)
}
