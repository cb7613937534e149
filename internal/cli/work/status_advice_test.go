package work

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func TestProblemRows_GivesEachAdviceOnce(t *testing.T) {
	var list []client.ClusterProblem
	for _, advice := range []string{"adopt a.0", "adopt b.0", "adopt b.0"} {
		var p client.ClusterProblem
		p.Code, p.Advice = "volume-awaits-adoption", advice
		list = append(list, p)
	}
	text := fmt.Sprint(problemRows("Problems:", list))
	require.Equal(t, 1, strings.Count(text, "adopt a.0"))
	require.Equal(t, 1, strings.Count(text, "adopt b.0"))
}

func TestCausesFirst_PutsAVolumeWaitBeforeItsSymptoms(t *testing.T) {
	problem := func(code, subject string) (p client.ClusterProblem) {
		p.Code, p.Subject = code, subject
		return p
	}
	down := problem("service-unavailable", "/db")
	stuck := problem("deployment-stuck", "/db")
	other := problem("service-unavailable", "/web")
	cause := problem("volume-awaits-adoption", "/db")
	require.Equal(t, []client.ClusterProblem{other, cause, down, stuck}, causesFirst([]client.ClusterProblem{down, stuck, other, cause}))
}
