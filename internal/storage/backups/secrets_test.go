package backups

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/filestore"
)

// The first build that recorded the replicas' secrets wrote testdata/secrets. Never change it.
func TestFitsSecrets_Fixture(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.key")
	require.NoError(t, err)
	key, err := ParseKey(text)
	require.NoError(t, err)
	place := filestore.Dir("testdata/secrets")
	listing, err := List(t.Context(), place)
	require.NoError(t, err)
	b, err := Open(t.Context(), place, listing.Backups[0], key)
	require.NoError(t, err)

	require.True(t, b.FitsSecrets([]string{"newer", "new"}))
	require.False(t, b.FitsSecrets([]string{"staging"}))
	require.True(t, fixtureHead.FitsSecrets([]string{"staging"}), "a backup without digests")
	require.Equal(t, b.SecretsTag, SecretsTag([]byte("salt"), []string{"new", "old"}))
	require.NotEqual(t, b.SecretsTag, SecretsTag([]byte("salt"), []string{"new"}))
}
