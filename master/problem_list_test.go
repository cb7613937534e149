package master

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

func TestProblems_NobodyIsToldToRestartTheBatchScheduler(t *testing.T) {
	advice := func(name string) string {
		p := offer.Problem{Code: "framework-disconnected", Advice: "Restart it."}
		return new(Master).completeProblem(mastercore.Problem{Problem: p, Name: name}).Advice
	}
	require.Equal(t, "Restart it.", advice("marathon"))
	require.Contains(t, advice(frameworknames.Batch), "The leading master runs it")
}
