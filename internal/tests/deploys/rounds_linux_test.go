//go:build integration

package deploys

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/workflows"
)

// Release 9 lacks task.Continue, and would start a continued call over from its first input.
func TestRounds_StandbyOfAMiddleReleaseChangesNothingAndYields(t *testing.T) {
	testenv.Programs(t, "git", "tar")
	s := newSite(t)
	released := s.build("released", s.checkOut(release9), order(""))
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -tags=rounds")
	current := s.build("current", moduleRoot, order(""))

	s.deploy(current, 0, 1, 2)
	subscription := job.Spec{ID: "ann", Function: "subscription", Input: job.Data("0"), Warm: true}
	_, err := s.jobs.Submit(t.Context(), job.Submission{Jobs: []job.Spec{subscription}})
	require.NoError(t, err)
	s.awaitBill("ann", 0)
	s.approve([]string{"ann"})
	before := s.awaitBill("ann", 1)

	s.deploy(released, 2)
	old := &s.replicas[2]
	hasRefused := func() bool {
		return strings.Contains(proc.Tail(old.log(), 1<<20), "its format is not known to this release")
	}
	for restarts := 0; !hasRefused(); restarts++ {
		require.Less(t, restarts, 20, "the old standby has not refused the store")
		s.deploy(current, restarts%2)
	}
	testenv.Eventually(t, "the old node has stopped", func() bool { return !old.process.Running() })

	after := s.awaitBill("ann", 1)
	require.Equal(t, before.History, after.History)
	require.Equal(t, before.Children, after.Children)
	s.approve([]string{"ann"})
	s.awaitBill("ann", 2)

	old.process = nil
	s.deploy(current, 2) // the only repair that it needs
	s.approve([]string{"ann"})
	s.awaitBill("ann", 3)
	require.Equal(t, workflows.Ledger{"ann:bill": true, "ann:@1:bill": true, "ann:@2:bill": true, "ann:@3:bill": true}, s.ledger())
}

// awaitBill waits until a subscription has billed a month, and needs its approval.
func (s *site) awaitBill(call string, month int) job.Job {
	return s.await(call, fmt.Sprint("has billed month ", month), func(j job.Job) bool {
		return string(j.Input) == fmt.Sprint(month) && strings.Contains(j.Why, "approval")
	})
}
