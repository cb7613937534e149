//go:build integration

package deploys

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Workflows read signals that have piled up and race their steps, while each replica in turn goes from
// the last release to this tree. They read every signal once and in order; see service/inbox.go.
func TestDeploys_KnownAnswers(t *testing.T) {
	testenv.Programs(t, "git", "tar")
	const perStage, stages = 20, 4
	s := newSite(t)
	released := s.build("released", s.checkOut(), order(""))
	good := s.build("good", moduleRoot, order(""))
	s.deploy(released, 0, 1, 2)

	calls := []string{"warm", "cold"}
	for _, call := range calls {
		s.openInbox(call, perStage*stages, call == "warm", false)
	}
	for stage := range stages {
		for _, call := range calls {
			s.sendMail(call, stage*perStage, perStage)
		}
		if stage < len(s.replicas) {
			s.deploy(good, stage)
		}
	}
	for _, call := range calls {
		s.checkMail(call, perStage*stages)
	}

	s.openInbox("backlog", perStage, true, true)
	s.sendMail("backlog", 0, perStage)
	require.NoError(t, s.jobs.Release(t.Context(), "backlog"))
	require.Less(t, s.checkMail("backlog", perStage).Attempts, 2*perStage, "it has twice as many waits as signals")
}

func (s *site) openInbox(call string, expects int, warm, held bool) {
	input := job.Data(fmt.Sprintf(`{"Expects":%d}`, expects))
	spec := job.Spec{ID: call, Function: "inbox", Input: input, Warm: warm, Held: held}
	_, err := s.jobs.Submit(s.t.Context(), job.Submission{Jobs: []job.Spec{spec}})
	require.NoError(s.t, err)
}

func (s *site) sendMail(call string, first, count int) {
	for i := first; i < first+count; i++ {
		mail := job.Signal{Name: "mail", ID: strconv.Itoa(i), Payload: []byte(strconv.Itoa(i))}
		testenv.Eventually(s.t, "the signal is stored", func() bool {
			return s.replicas[0].request(s.t.Context(), http.MethodPost, "/v1/jobs/"+call+"/send", mail, nil) == nil
		})
	}
}

func (s *site) checkMail(call string, count int) job.Job {
	j := s.await(call, "succeeds", func(j job.Job) bool { return j.State == job.Succeeded })
	var read []int
	require.NoError(s.t, json.Unmarshal(j.Result, &read))
	require.Len(s.t, read, count)
	for i, payload := range read {
		require.Equal(s.t, i, payload, "%s has read %v", call, read)
	}
	return j
}
