package credentials

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// Until one of its commands succeeds, a login knows only the masters of its token and of the authority.
func TestJoinToken_NamesMastersThatHaveJustJoined(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		l.elector.list("m1", "m2", "m3")
		bySSO, err := l.IssueForSSO(t.Context(), access.Principal{Name: "alice"}, time.Hour, true)
		require.NoError(t, err)

		for _, made := range []pki.Token{l.joinToken(1, "shop"), bySSO} {
			token, err := ca.ParseToken(made.Token)
			require.NoError(t, err)
			require.Equal(t, []string{"m1:5050", "m2:5050", "m3:5050"}, token.Masters, made.Note)
		}
	})
}

func TestJoinToken_WorksWhileTheMembersAreUnknown(t *testing.T) {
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
