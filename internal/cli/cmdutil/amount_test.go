package cmdutil

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseAmount(t *testing.T) {
	for _, text := range []string{"0.5", ".5", "5e-1", "0.5000"} {
		n, err := ParseAmount(text)
		require.NoError(t, err)
		require.Equal(t, "0.5", n.String())
	}
	for _, text := range []string{"", "null", "-1", "0.0005"} {
		_, err := ParseAmount(text)
		require.Error(t, err, text)
	}
}
