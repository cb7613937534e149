package work

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestObjectLogs_AfterAFailover(t *testing.T) {
	t.Parallel()
	running, done := client.Task{ID: "k~o~run~3", State: offer.Running}, client.Task{ID: "k~o~done~2", State: offer.Finished}
	s := (&inventory{tasks: []client.Task{running}}).objectSubject(&kindapi.Object{Kind: "k", Name: "o", Tasks: []kindapi.Task{
		{ID: done.ID, Slave: "s"}, {ID: running.ID, Slave: "s"}, {ID: "k~o~new~4"}, {ID: "k~o~cut~5", Slave: "t", State: "TASK_UNREACHABLE"}}})
	var warnings strings.Builder
	tasks, err := s.objectOutput("", func(client.HistoryFilter) ([]client.Task, error) {
		return []client.Task{done, {ID: "k~o~dropped~1", State: offer.Killed}, {ID: done.ID, FrameworkName: "other"}}, nil
	}, &warnings)
	require.NoError(t, err)
	require.Equal(t, []client.Task{done, running}, tasks)
	require.Contains(t, warnings.String(), "1 of the tasks, such as k~o~cut~5, which is unreachable")
}

func TestCompactJSON_ShowsCommandsAsWritten(t *testing.T) {
	require.Equal(t, `["a <b >c &","\\u003e\u001b"]`, compactJSON([]byte(`["a \u003cb \u003ec \u0026", "\\u003e\u001b"]`)))
}

func TestObjectCommands_TakeNoAppIDForAKind(t *testing.T) {
	get, remove := newGet(), newDelete()
	for _, arg := range []string{"/shop/db", "/db", "cache/", "cache/sessions"} {
		require.NoError(t, get.ValidateArgs([]string{arg}), arg)
	}
	require.ErrorContains(t, get.ValidateArgs([]string{""}), "an argument is empty")
	require.ErrorContains(t, remove.ValidateArgs([]string{"/shop/db"}), "use meros apps delete")
	require.NoError(t, remove.ValidateArgs([]string{"cache/sessions"}))
}

func TestExplainObject_SaysThatItWaitsForData(t *testing.T) {
	t.Parallel()
	o := &kindapi.Object{Generation: 1, Observed: 1, TaskCount: 1, Empty: []string{"v"}}
	require.Equal(t, "waiting", o.State())
	require.Equal(t, "waiting for its data; 0 of 1 tasks ready", explainObject(o))

	o.Empty = nil
	require.Equal(t, "reconciled", o.State())
}
