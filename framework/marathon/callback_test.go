package marathon

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// checkCallback only parses, so no request can reach these addresses.
func TestCheckCallbackRefusesMetadataServices(t *testing.T) {
	for _, url := range []string{"http://169.254.169.254/latest", "http://[::ffff:169.254.169.254]/", "http://metadata.google.internal/"} {
		err := checkCallback(url)
		require.NotNil(t, err, url)
		require.Equal(t, []any{422, "/callbackUrl"}, []any{err.Status, err.Details[0].Path})
		require.ErrorContains(t, err, "metadata")
	}
}
