package doubt_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/base/doubt"
)

// Released programs send and read these, so none of them may change.
func TestInAnswer_KeepsWhatReleasesAgreeOn(t *testing.T) {
	assert.Equal(t, "the outcome is unknown", doubt.Unknown)
	assert.Equal(t, "carried out", doubt.CarriedOut)

	announced := http.Header{"Meros-Outcome-Unknown": {"true"}}
	for _, c := range []struct {
		status  int
		header  http.Header
		message string
		want    bool
	}{
		{502, nil, "the leading master does not answer", true},
		{504, nil, "", true},
		{503, nil, "the master lost leadership; the outcome is unknown", true},
		{503, nil, "The request may have been carried out.", true},
		{500, nil, "the outcome is unknown: context deadline exceeded", true},
		{503, announced, "in other words", true},
		{503, nil, "no master is the leader at the moment", false},
		{500, nil, "the disk has failed", false},
		{404, nil, `no job is named "carried out"`, false},
	} {
		assert.Equal(t, c.want, doubt.InAnswer(c.status, c.header, c.message), "%+v", c)
	}
}

func TestAnnounce_FollowsTheMarkThroughAnyWording(t *testing.T) {
	announced := func(err error) bool {
		header := http.Header{}
		doubt.Announce(header, http.StatusServiceUnavailable, err)
		return doubt.InAnswer(http.StatusServiceUnavailable, header, "")
	}
	plain := errors.New("no answer")
	assert.False(t, announced(plain))
	assert.True(t, announced(fmt.Errorf("set a quota: %w", doubt.Mark(plain))))
	assert.False(t, announced(errors.New(`cannot read the job "carried out"`)))
}

func TestBecause_KeepsTheCause(t *testing.T) {
	err := doubt.Because(context.Canceled)
	assert.EqualError(t, err, "the outcome is unknown: context canceled")
	assert.ErrorIs(t, err, context.Canceled)
	assert.ErrorIs(t, err, doubt.Err)
}
