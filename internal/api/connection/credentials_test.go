package connection_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestCheckLoginExpiry(t *testing.T) {
	for want, subject := range map[string]ca.Subject{
		"meros login --sso": {Principal: "alice", Lifetime: time.Hour, SSO: true},
		"meros login TOKEN": {Principal: "alice", Lifetime: time.Hour},
	} {
		dir := filepath.Join(t.TempDir(), "credentials", "token")
		_, err := ca.Found(dir, subject, "m:1", nil)
		require.NoError(t, err)
		login, err := pki.Open(t.Context(), pki.Config{Dir: dir})
		require.NoError(t, err)

		require.NoError(t, connection.CheckLoginExpiry(login, login.Expires()))
		require.ErrorContains(t, connection.CheckLoginExpiry(login, login.Expires().Add(time.Second)), want)
	}
}
