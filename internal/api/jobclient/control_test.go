package jobclient

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestSignalProcess_RepeatsOnlyASignalThatCameEarly(t *testing.T) {
	for refusal, repeated := range map[*client.Error]bool{
		{Reason: offer.ReasonConditionFailed, Message: "in other words"}:        true,
		{Message: `signal job "a": it is not running yet`}:                      true, // release 14
		{Reason: offer.ReasonInvalidField, Message: "it has no process at all"}: false,
	} {
		synctest.Test(t, func(t *testing.T) {
			signals := 0
			c := New(func(_ context.Context, method, _ string, _, out any) error {
				if method == http.MethodGet {
					out.(*job.Job).State = job.Running
					return nil
				}
				signals++
				if signals == 1 {
					return refusal
				}
				return nil
			})

			err := c.SignalProcess(t.Context(), "a", offer.Signal{Number: 10}, nil)
			assert.Equal(t, repeated, err == nil, refusal.Message)
		})
	}
}
