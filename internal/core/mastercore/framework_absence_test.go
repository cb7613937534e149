package mastercore

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// frameworkProblemAfter returns the zero value if no framework has a problem.
func frameworkProblemAfter(w *world, lines ...string) offer.Problem {
	for _, line := range lines {
		w.line(line)
	}
	all := w.core.View().Problems()
	if i := slices.IndexFunc(all, func(p Problem) bool { return p.Kind == "framework" }); i >= 0 {
		return all[i].Problem
	}
	return offer.Problem{}
}

func TestAbsence_WithoutTimeoutWritesNothing(t *testing.T) {
	w := newWorld(t, Config{})
	p := frameworkProblemAfter(w, "c11 subscribe a timeout="+offer.NoFailoverTimeout.String(), "c11 closes")
	require.Contains(t, p.Advice, "meros teardown f-1")
	proposals := w.core.nextToken
	require.Equal(t, p, frameworkProblemAfter(w, "idle 10m"))
	require.Equal(t, proposals, w.core.nextToken)
}

func TestAbsence_RemovalStaysListedForAWeek(t *testing.T) {
	w := newWorld(t, Config{})
	p := frameworkProblemAfter(w, "c11 subscribe a timeout=10s can=standby instance=a", "c11 closes")
	require.Contains(t, p.Advice, "before "+w.now.Add(10*time.Second).UTC().Format(time.RFC3339))
	p = frameworkProblemAfter(w, "idle 11s", "failover")
	require.Equal(t, "framework-expired", p.Code)
	require.Equal(t, offer.SeverityWarning, p.Severity)
	require.Equal(t, offer.SeverityInfo, frameworkProblemAfter(w, "c12 subscribe a timeout=1h").Severity)
	w.core.now = w.core.now.Add(expiryListedFor)
	require.Zero(t, frameworkProblemAfter(w))
}

func TestAbsence_ExpiriesFixture(t *testing.T) {
	fixture, err := os.ReadFile("testdata/fixtures/expired-frameworks.json")
	require.NoError(t, err)
	w := newWorld(t, Config{})
	write := &registry.ChangeItems{Changes: []registry.ItemChange{{Kind: "expired-frameworks", Key: "all", Value: fixture}}}
	results := w.state.Apply(registry.Entry{Reign: w.state.View().Reign(), Commands: []registry.Command{{Key: registry.Key{0xff}, Op: write}}})
	require.Nil(t, results[0].Err)

	p := frameworkProblemAfter(w, "idle 11s", "failover")
	require.Equal(t, "framework-expired", p.Code)
	require.Equal(t, "f-1", p.Subject)
	require.Equal(t, time.Date(2026, 1, 2, 3, 4, 15, 0, time.UTC), p.Since)
	require.Regexp(t, `^\(a\) .* 10s$`, p.Message)
}
