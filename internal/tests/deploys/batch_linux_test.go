//go:build integration

package deploys

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

// Map, the deadline of a context and Finally go through the removal of a field, its skip and a rollback.
// See service/unreleased.go.
func TestDeploys_MapDeadlineAndFinally(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	before := s.build("before", moduleRoot, order(""))
	after := s.build("after", moduleRoot, order(""), "-X main.edited=yes")
	seconds := map[string]string{"skipped": "3600", "kept": "3600", "expired": "1"}
	check := func(call, result, input string) {
		require.Equal(t, `"`+result+`"`, s.resultOf(call))
		require.Equal(t, `"`+input+" "+result+`"`, s.resultOf(call+":notify~end1~cleanup"))
	}

	s.deploy(before, 0, 1, 2)
	for call, limit := range seconds {
		spec := job.Spec{ID: call, Function: "batch", Input: job.Data(limit), Warm: true, Labels: map[string]string{"call": call}}
		_, err := s.jobs.Submit(ctx, job.Submission{Jobs: []job.Spec{spec}})
		require.NoError(t, err)
	}
	for call := range seconds {
		s.await(call, "waits for its release", func(j job.Job) bool {
			isPastDeadline := j.Attempts > 4 // for the mark, the final call, Map and the first wait
			return j.Reason == job.ReasonWait && (call != "expired" || isPastDeadline)
		})
	}

	s.rollOut(after)
	for call := range seconds {
		require.NoError(t, s.jobs.SendSignal(ctx, call, job.Signal{Name: "release"}))
		j := s.await(call, "is parked", func(j job.Job) bool { return j.Reason == job.ReasonParked })
		require.Contains(t, j.Why, `the result of "`+call+`:all-map-0:0" has the field "Cents"`)
	}
	_, err := s.jobs.SkipField(ctx, job.Filter{Names: []string{"batch"}, Labels: map[string]string{"call": "skipped"}}, "Cents")
	require.NoError(t, err)
	check("skipped", "[{1} {1}]", "{1}")

	s.rollOut(before)
	check("kept", "[{1 5} {1 5}]", "{1 5}")
	check("expired", "late [{1 5} {1 5}]", "{1 5}")
}
