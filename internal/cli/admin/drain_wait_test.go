package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func TestDescribeOutages_SparesServicesThatNeedTheSlave(t *testing.T) {
	s := client.Slave{DrainOverruled: []client.OverruledBudget{
		{Budget: "/failed", MinRunning: 2, Available: 1, Failed: "t1"},
		{Budget: "/starting", MinRunning: 1, Starting: true},
		{Budget: "/pinned", MinRunning: 1},
		{Budget: "/failed-db", MinRunning: 3, HasVolumes: true, Failed: "t2"},
		{Budget: "/starting-db", MinRunning: 3, HasVolumes: true, Starting: true},
	}}
	require.Equal(t, []string{
		"/failed has 1 available (minimum 2), and a replacement failed (task t1)",
		"/starting has 0 available (minimum 1) until a replacement is ready",
	}, describeOutages(s))
}
