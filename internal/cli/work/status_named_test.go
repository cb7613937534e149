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
