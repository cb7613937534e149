package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// arrayOnHold returns a paused queue with an array of four, and a survey in which the slave has
// lost the only member that had started.
func arrayOnHold(t *testing.T) (*player, Surveyed) {
	p := newPlayer(t)
	p.run("start\nsubmit arr first=1 last=4 parallel=1")
	p.cfg.Paused = true
	p.run("takeover")
	return p, Surveyed{Statuses: []offer.Status{{TaskID: "arr_1", State: offer.Unknown, Source: offer.SourceMaster}}}
}

// The advice to cancel must not seem to be about the whole array.
func TestSurvey_ArrayNamesItsEndedMember(t *testing.T) {
	p, survey := arrayOnHold(t)
	p.q.Step(p.now, survey, nil)

	why, _ := p.q.WhyOrTask("arr")
	require.Regexp(t, `^its member "arr_1" has probably ended`, why)
	why, _ = p.q.WhyOrTask("arr_1")
	require.Regexp(t, "^has probably ended", why)
}

func TestSurvey_CancelledJobIsNotAnnounced(t *testing.T) {
	p, survey := arrayOnHold(t)
	require.Contains(t, p.q.Step(p.now, survey, nil), Outlook{Waiting: 3, Vanished: []string{"arr_1"}})

	p.run("cancel arr_1")
	require.Contains(t, p.q.Step(p.now, survey, nil), Outlook{Waiting: 3})
}
