package work

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOfferNames_OnlyPlainWords(t *testing.T) {
	t.Parallel()
	names := []string{"web", "a b", "$(x)", "`x`", "a;b", "a'b", "a\nb", "a\tb", "*", "-f", ":4", "_activeHelp_", "~", "", "/web", "größe", "ct:1:0:a", "web"}
	require.Equal(t, []string{"ct:1:0:a", "größe", "web"}, offerNames(names, ""))
	require.Equal(t, []string{"/web"}, offerNames([]string{"web", "/web"}, "/"))
}
