package master

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

func TestVisibleProblems_OfAProgramsLauncher(t *testing.T) {
	tenants := access.Checker{Authorizer: access.AuthorizerFunc(func(_ context.Context, _ access.Principal, a access.Action, o access.Object) error {
		usesLauncher := a == access.UseService && o.FrameworkName == "jobs"
		ownsName := a == access.ViewJob && strings.HasPrefix(o.Name, "shop-")
		if usesLauncher || ownsName {
			return nil
		}
		return &access.Denial{}
	})}
	asTenant := tenants.Context(t.Context(), access.Principal{Name: "shop"}, "", "")
	sees := func(framework, code, kind, subject string) bool {
		p := mastercore.Problem{Problem: offer.Problem{Code: code, Kind: kind, Subject: subject}, Framework: &offer.Framework{Name: framework}}
		return len(visibleProblems(asTenant, []mastercore.Problem{p})) == 1
	}

	require.True(t, sees("jobs", "launcher-memory-low", "framework", "f-1"))
	require.True(t, sees("jobs", "jobs-paused", "job", "shop-mail"))
	require.False(t, sees("jobs", "jobs-paused", "job", "lab-mail"))
	require.False(t, sees("jobs", "calls-failing", "job", "shop-mail"), "a function may be shared, and the error another tenant's")
	require.False(t, sees("jobs", "jobs-wait-for-memory", "framework", "f-1"))
	require.False(t, sees("other", "launcher-memory-low", "framework", "f-2"))
	require.False(t, sees("other", "jobs-paused", "job", "shop-mail"))

	for _, code := range []string{"calls-parked", "steps-failing", "calls-without-worker", "cleanup-failed", "signals-refused"} {
		require.False(t, sees("jobs", code, "job", "lab-mail"), code)
		require.False(t, sees("other", code, "job", "shop-mail"), code)

		stuck := []mastercore.Problem{{Framework: &offer.Framework{Name: "jobs"},
			Problem: offer.Problem{Code: code, Kind: "job", Subject: "shop-mail", Message: "lab's error", Advice: "show lab-17"}}}
		seen := visibleProblems(asTenant, stuck)
		require.Len(t, seen, 1, code)
		require.NotContains(t, seen[0].Message+seen[0].Advice, "lab", code)
		require.Contains(t, seen[0].Advice, "run: meros batch --name shop-mail --launcher jobs", code)
		require.Equal(t, stuck, visibleProblems(t.Context(), stuck), "an operator sees the details")
	}
}
