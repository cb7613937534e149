package cmdutil

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestRemindToRenew(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		lifetime, left time.Duration
		reminded       bool
	}{{365 * day, 31 * day, false}, {365 * day, 29 * day, true}, {365 * day, -day, false}, {8 * time.Hour, time.Minute, false}} {
		dir := filepath.Join(t.TempDir(), "credentials", "token")
		_, err := ca.Found(dir, ca.Subject{Principal: "alice", Lifetime: c.lifetime}, "m:1", nil)
		require.NoError(t, err)
		login, err := pki.Open(t.Context(), pki.Config{Dir: dir})
		require.NoError(t, err)
		var out strings.Builder
		remindToRenew(&out, login, login.Expires().Add(-c.left))
		require.Equal(t, c.reminded, strings.Contains(out.String(), "meros ca renew"), "%+v", c)
	}
}
