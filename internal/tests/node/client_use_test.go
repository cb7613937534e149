package node_test

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

func TestUse_Query(t *testing.T) {
	t.Parallel()
	c := connect(t, clustertest.Start(t, clustertest.Config{Slaves: 2}))
	require.Eventually(t, func() bool { // the leader's view may be older than the registrations
		all, err := c.Use(t.Context(), client.UseQuery{By: "slaves"})
		return err == nil && len(all.Rows) == 2
	}, testenv.Timeout, 20*time.Millisecond)
	report, err := c.Use(t.Context(), client.UseQuery{By: "slaves", Sort: "name", Limit: 1})
	require.NoError(t, err)
	require.Len(t, report.Rows, 1)
	require.Equal(t, "node0", report.Rows[0].Hostname)
	require.Equal(t, client.UseAmounts{CPUs: 4, MemoryBytes: 4 << 30}, report.Rows[0].Capacity)
	require.Equal(t, 1, report.MoreRows)

	_, err = c.Use(t.Context(), client.UseQuery{By: "colour"})
	require.ErrorContains(t, err, "allowed: tasks, apps, roles, slaves")
}

func TestUse_HasEveryFieldOfTheAnswer(t *testing.T) {
	row := top.Row{Subject: top.Subject{Task: "t", Executor: "e", App: "a", Framework: "f", Role: "r", Slave: "s", Hostname: "h"},
		Used: &top.Used{Amounts: top.Amounts{CPUs: 0.5, Memory: 7}}, Capacity: top.Amounts{CPUs: 1}}
	text, err := json.Marshal(top.Result{Rows: []top.Row{row}, Missing: []top.Missing{{Slave: "s"}}})
	require.NoError(t, err)
	var report client.UseReport
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	require.NoError(t, d.Decode(&report))
	require.Equal(t, client.UseAmounts{CPUs: 0.5, MemoryBytes: 7}, report.Rows[0].Used.UseAmounts)
}
