package cmdutil

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrintTableEscapesControlCharacters(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	require.NoError(t, PrintTable(&out, "NAME", [][]string{{"é \x1b[2J\nforged\trow\u202e"}}))
	require.Equal(t, "NAME\n"+`é \x1b[2J\nforged\trow\u202e`+"\n", out.String())
}
