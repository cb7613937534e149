package offer_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/meros-project/meros/offer"
)

func TestReasonsKeepMesosNumbers(t *testing.T) {
	for reason, want := range map[offer.Reason]int{offer.ReasonCommandExecutorFailed: 0, offer.ReasonInvalidOffers: 6, offer.ReasonReconciliation: 9, offer.ReasonSlaveRestarted: 12,
		offer.ReasonContainerLimitation: 19, offer.ReasonTaskKilledDuringLaunch: 30, offer.ReasonSlaveDraining: 34} {
		got, ok := reason.Number()
		require.True(t, ok)
		require.Equal(t, want, got, reason.String())
	}
	_, ok := offer.ReasonNone.Number()
	require.False(t, ok)
	_, ok = offer.ReasonWrongCluster.Number()
	require.False(t, ok)
	require.Equal(t, "REASON_WRONG_CLUSTER", offer.ReasonWrongCluster.String())
	require.Equal(t, "REASON_UNSUPPORTED", offer.ReasonUnsupported.String())
}

func TestIdsThatCouldLeaveAFolderAreRefused(t *testing.T) {
	for _, id := range []string{"", ".", "..", "a/b", "../x", `a\b`, "a\nb", "a\x00", "\x7f", " a", strings.Repeat("x", 256)} {
		require.ErrorContains(t, offer.ValidateID("task id", id), "task id", "%q", id)
	}
	for _, id := range []string{"a", "web.1", "..x", "job-2026:1", strings.Repeat("x", 255), "naïve"} {
		require.NoError(t, offer.ValidateID("task id", id))
	}
}

func TestUUIDsReadWhatTheyWrite(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var u offer.UUID
		copy(u[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "bytes"))
		var back offer.UUID
		err := back.UnmarshalText([]byte(u.String()))
		require.NoError(t, err)
		require.Equal(t, u, back)
	})
	err := new(offer.UUID).UnmarshalText([]byte("42"))
	require.Error(t, err)
}

func TestFiltersHaveADefaultAndBounds(t *testing.T) {
	require.Equal(t, 5*time.Second, offer.Filter{}.Duration())
	require.Zero(t, offer.Filter{Refuse: offer.NoFilter}.Duration())
	require.Equal(t, offer.MaxRefuse, offer.Filter{Refuse: offer.MaxRefuse * 2}.Duration())
	require.Equal(t, time.Minute, offer.Filter{Refuse: time.Minute}.Duration())
	require.Equal(t, offer.DefaultKillGrace, offer.KillPolicy{}.Duration())
	require.Zero(t, offer.KillPolicy{Grace: -1}.Duration())
}

func TestRefusalsAreFoundByReason(t *testing.T) {
	err := fmt.Errorf("master: accept o-1-2: %w", offer.Refuse(offer.ReasonInvalidOffers, "offer o-1-2 is not outstanding"))
	require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonInvalidOffers})
	require.NotErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonInUse})
	var refusal *offer.Refusal
	require.True(t, errors.As(err, &refusal))
	require.Contains(t, err.Error(), "REASON_INVALID_OFFERS")
}
