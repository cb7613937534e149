package chronos_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
)

type inbox chan chronos.Notice

func (in inbox) Notify(_ context.Context, n chronos.Notice) error {
	in <- n
	return nil
}

func TestMiss_RaisesTheAlarm(t *testing.T) {
	notices := make(inbox, 10)
	x := startIdleSite(t, chronos.Config{Notify: []chronos.Notifier{notices}})
	x.ok("POST", "/scheduler/iso8601", `{"name": "dump", "command": "true", "schedule": "R//PT1S", "epsilon": "PT0.2S", "owner": "ops@example.org"}`)

	n := <-notices
	require.Equal(t, "[Chronos] job 'dump' missed a run", n.Subject)
	require.True(t, n.Missed)
	require.Regexp(t, `"status":"failure".*"missed":true`, x.ok("GET", "/v1/scheduler/jobs/summary", ""))
	x.until(func() bool { return strings.Contains(x.problems(), "job-late") })
}

func TestEpsilon_DefaultAndRoundTrip(t *testing.T) {
	x := startIdleSite(t, chronos.Config{Epsilon: time.Minute})
	for sent, want := range map[string]string{"": "PT60S", chronos.NoEpsilon: chronos.NoEpsilon} {
		x.ok("POST", "/scheduler/iso8601", `{"name": "a", "command": "true", "schedule": "R0//P1D", "epsilon": "`+sent+`"}`)
		x.ok("POST", "/scheduler/iso8601", x.ok("GET", "/scheduler/job/a", ""))
		require.Equal(t, want, x.job("a").Epsilon)
	}
}
