package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestStatus_AppHasOnlyItsOwnProblems(t *testing.T) {
	problem := func(framework offer.FrameworkID, code, app string) client.ClusterProblem {
		return client.ClusterProblem{Framework: framework, Problem: offer.Problem{Code: code, Subject: app}}
	}
	all := []client.ClusterProblem{problem("f-1", "service-throttled", "/web"), problem("f-2", "service-throttled", "/web"),
		problem("f-1", "service-throttled", "/db"), problem("f-1", "service-unavailable", "/web")}
	app := &subject{kind: kindApp, id: "/web", tasks: []client.Task{{Framework: "f-1"}}}
	require.Equal(t, all[:1], problemsOfApp(app, all))
}

func TestStatus_AppIsDeletedOnlyIfMarathonSaysSo(t *testing.T) {
	crashed := client.Task{ID: "web.0b1c2d3e-0000-4000-8000-000000000001", Framework: "f-1", State: offer.Failed, Healthy: new(true)}
	known := inventory{tasks: []client.Task{crashed}}
	require.Equal(t, "unknown without an answer from Marathon", known.appsNamed("web")[0].detail)
	require.Equal(t, "-", healthOf(crashed))
	known.appsListed = true
	require.Equal(t, "deleted", known.appsNamed("web")[0].detail)
}

func TestStatus_TasksOfASilentSchedulerAreStale(t *testing.T) {
	status := namedStatus{Tasks: []client.Task{{State: offer.Running, Healthy: new(true)}}}
	require.Empty(t, status.markStale())
	require.Equal(t, "healthy", healthOf(status.Tasks[0]))
	status.Problems = []client.ClusterProblem{{Problem: offer.Problem{Code: "framework-silent"}}}
	require.NotEmpty(t, status.markStale())
	require.Equal(t, "-", healthOf(status.Tasks[0]))
}
