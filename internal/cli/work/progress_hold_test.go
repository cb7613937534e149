package work

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestExplainHold(t *testing.T) {
	printed := func(code string, wait time.Duration) string {
		var out strings.Builder
		synctest.Test(t, func(t *testing.T) {
			_, stop := explainHold(t.Context(), &out, func(context.Context) ([]client.ClusterProblem, error) {
				return []client.ClusterProblem{{Problem: offer.Problem{Code: code, Message: "is on hold"}}}, nil
			})
			time.Sleep(wait)
			stop()
		})
		return out.String()
	}
	require.Regexp(t, "the cluster is on hold.*meros resume\n$", printed("cluster-on-hold", time.Minute))
	require.Empty(t, printed("cluster-on-hold", time.Second))
	require.Empty(t, printed("no-slaves", time.Minute))
}
