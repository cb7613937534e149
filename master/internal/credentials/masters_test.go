package credentials

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
)

// Until one of its commands succeeds, a login knows only the masters of its token and of the authority.
func TestCreateToken_NamesMastersThatHaveJustJoined(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		l.elector.list("m1", "m2", "m3")

		token, err := ca.ParseToken(l.joinToken(1, "shop").Token)
		require.NoError(t, err)
		require.Equal(t, []string{"m1:5050", "m2:5050", "m3:5050"}, token.Masters)
	})
}

func TestCreateToken_WorksWhileTheMembersAreUnknown(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		l.env.Elector = unlistedElector{l.elector}

		token, err := ca.ParseToken(l.joinToken(1, "shop").Token)
		require.NoError(t, err)
		require.Equal(t, []string{"m1:5050"}, token.Masters)
	})
}

// An unlistedElector cannot say who its members are.
type unlistedElector struct{ *listedElector }

func (unlistedElector) Members(context.Context) ([]election.Member, error) {
	return nil, errors.New("no answer")
}
