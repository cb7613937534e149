package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

var localTime = task.Func("local-time", func(_ context.Context, seconds int64) (string, error) {
	return time.Unix(seconds, 0).Format(time.RFC3339), nil
})

func TestFunctions_GetTheNodesZone(t *testing.T) {
	_ = time.Now().String() // fixes time.Local, which other tests must not see change
	t.Setenv("TZ", "Asia/Shanghai")

	for want, environment := range map[string][]offer.Variable{
		"2027-01-15T16:00:00+08:00": {{Name: "OTHER", Value: "1"}},
		"2027-01-15T08:00:00Z":      {{Name: "TZ", Value: "UTC"}},
	} {
		node := newNode(t, meros.Config{NoConsole: true, Slave: slave.Config{FunctionEnvironment: environment}})
		jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		require.NoError(t, node.Register("jobs", jobs.Serve))
		stop := run(t, node)

		for _, warm := range []bool{false, true} {
			got, err := localTime.With(task.Options{Warm: warm}).Call(bounded(t), jobs, "", 1800000000)
			require.NoError(t, err)
			assert.Equal(t, want, got, "warm: %v", warm)
		}
		require.NoError(t, stop())
	}
}
