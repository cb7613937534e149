package launchercore

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// A sleeper is a core without a queue that has one function.
type sleeper struct {
	world
	attempt offer.TaskID
}

func newSleeper(t *testing.T, p core.Progress) *sleeper {
	c, err := New(core.Config{Gather: -1, Retry: core.Retry{Failures: core.Forever, Finished: true}})
	require.NoError(t, err)
	s := &sleeper{world: world{t: t, c: c, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}}
	task := s.task([]string{"call", "cpus:1", "function=f", "backoff=shared"})
	for _, ev := range []Event{Subscribed{}, Continued{}, Saved{Task: &task, Progress: p}} {
		c.Step(s.now, ev, nil)
	}
	return s
}

// launchAfter lets time pass and makes an offer. It returns nil if the function is not launched.
func (s *sleeper) launchAfter(d time.Duration) *envelope.Attempt {
	s.pass(new(strings.Builder), d)
	for _, e := range s.c.Step(s.now, Offered{Offers: []offer.Offer{s.offer([]string{"o", "s", "cpus:1"})}}, nil) {
		if accept, ok := e.(Accept); ok {
			s.attempt = accept.Tasks[0].ID
			head, _ := envelope.Split(accept.Tasks[0].Data)
			given, err := envelope.ParseAttempt(head)
			require.NoError(s.t, err)
			return &given
		}
	}
	return nil
}

func (s *sleeper) end(state offer.State, data []byte) (last core.Outcome) {
	s.uuid++
	for _, e := range s.c.Step(s.now, Updated{Status: offer.Status{TaskID: s.attempt, State: state, Data: data, UUID: offer.UUID{s.uuid}}}, nil) {
		if tell, ok := e.(Tell); ok {
			last = tell.Outcome
		}
	}
	require.NoError(s.t, s.c.Check())
	return last
}

func TestSleep_OutlastsATakeoverAndALoss(t *testing.T) {
	first := newSleeper(t, core.Progress{})
	require.NotNil(t, first.launchAfter(0))
	report := envelope.Report{Kind: envelope.Suspended, Wait: &envelope.Wait{ID: "nap", For: time.Hour}, Progress: &envelope.Progress{Checkpoint: []byte("7")}}
	outcome := first.end(offer.Killed, report.Encode())

	fixture, err := os.ReadFile("testdata/progress-asleep.json")
	require.NoError(t, err)
	var stored core.Progress
	require.NoError(t, json.Unmarshal(fixture, &stored))
	require.Equal(t, stored.NotBefore, outcome.Progress.NotBefore)

	want := &envelope.Attempt{Job: "call", NoParking: true, Checkpoint: []byte("7"), Answers: []envelope.Answer{{ID: "nap"}}}
	for _, s := range []*sleeper{first, newSleeper(t, *outcome.Progress), newSleeper(t, stored)} {
		require.Nil(t, s.launchAfter(59*time.Minute))
		require.Equal(t, want, s.launchAfter(time.Minute))
		require.Zero(t, s.end(offer.Gone, nil).Progress.Failures)
		require.Equal(t, want, s.launchAfter(time.Minute))
		s.end(offer.Finished, nil)
		require.Equal(t, &envelope.Attempt{}, s.launchAfter(time.Minute), "a restart after a success")
	}
}

func TestSleep_EndsAtTheDeadlineOfItsContext(t *testing.T) {
	sleep := func(s *sleeper, id string, d envelope.Deadline) core.Outcome {
		wait := &envelope.Wait{ID: id, For: time.Hour, Deadline: &d}
		return s.end(offer.Killed, envelope.Report{Kind: envelope.Suspended, Wait: wait}.Encode())
	}
	first := newSleeper(t, core.Progress{})
	require.NotNil(t, first.launchAfter(0))
	due := first.now.Add(90 * time.Minute).UnixNano()
	want := []envelope.Answer{{ID: "a", Due: due}, {ID: "b", Signal: envelope.Expired, Due: due}}

	sleep(first, "a", envelope.Deadline{In: 90 * time.Minute})
	require.Equal(t, want[:1], first.launchAfter(time.Hour).Answers)
	sleep(first, "b", envelope.Deadline{In: 90 * time.Minute, Due: due})

	fixture, err := os.ReadFile("testdata/progress-deadline.json")
	require.NoError(t, err)
	var stored core.Progress
	require.NoError(t, json.Unmarshal(fixture, &stored))
	restored := newSleeper(t, stored)
	require.Nil(t, restored.launchAfter(time.Hour))

	for _, s := range []*sleeper{first, restored} {
		require.Nil(t, s.launchAfter(29*time.Minute))
		require.Equal(t, want, s.launchAfter(time.Minute).Answers)

		s.pass(new(strings.Builder), time.Minute)
		sleep(s, "late", envelope.Deadline{Due: due})
		require.Equal(t, envelope.Expired, s.launchAfter(0).Answers[2].Signal)
	}
}

func TestSleep_OtherWaitsFailWithTheCause(t *testing.T) {
	worn := core.Progress{Envelope: string(envelope.Attempt{Answers: make([]envelope.Answer, envelope.MaxWaits)}.Encode())}
	for cause, wait := range map[string]*envelope.Wait{"children": nil, "signals": {ID: "w", Signal: "go"}, "too often": {ID: "w"}} {
		s := newSleeper(t, worn)
		require.NotNil(t, s.launchAfter(0))
		outcome := s.end(offer.Killed, envelope.Report{Kind: envelope.Suspended, Wait: wait}.Encode())
		require.Equal(t, core.Ended, outcome.Kind)
		require.Equal(t, offer.Failed, outcome.Status.State)
		require.Contains(t, envelope.ParseReport(outcome.Status.Data).Text, cause)
	}
}

func TestSleep_KeepsTheMarkOfUniqueIDs(t *testing.T) {
	first := newSleeper(t, core.Progress{})
	require.NotNil(t, first.launchAfter(0))
	report := envelope.Report{Kind: envelope.Suspended, Wait: &envelope.Wait{ID: "nap", For: time.Minute}, UniqueIDs: true}
	outcome := first.end(offer.Killed, report.Encode())
	require.True(t, newSleeper(t, *outcome.Progress).launchAfter(time.Hour).UniqueIDs)
}
