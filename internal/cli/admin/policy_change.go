package admin

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const (
	maxPolicyAttempts = 200
	maxPolicyPause    = time.Second
)

// changePolicy reads the policy, lets edit change it, and writes it back if edit reports a change. It
// starts over if somebody else has written the policy in between.
func changePolicy(ctx context.Context, c *client.Client, edit func(*policyAnswer) (changed bool, err error)) (policyAnswer, error) {
	backoff := retry.Backoff{First: 20 * time.Millisecond, Max: maxPolicyPause}
	var refusal error
	var refused policyAnswer
	for range maxPolicyAttempts {
		var current policyAnswer
		if err := c.Do(ctx, http.MethodGet, masterhttp.PolicyPath, nil, &current); err != nil {
			return current, err
		}
		if refusal != nil && current.Version == refused.Version { // the refusal had another cause
			break
		}
		if changed, err := edit(&current); err != nil || !changed {
			return current, err
		}

		err := c.Do(ctx, http.MethodPut, fmt.Sprintf("%s?version=%d", masterhttp.PolicyPath, current.Version), current.Policy, nil)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Reason != offer.ReasonConditionFailed {
			return current, err
		}
		refusal, refused = err, current
		retry.Sleep(ctx, rand.N(backoff.Next())) // if ctx ends, the next request fails
	}
	return refused, refusal
}
