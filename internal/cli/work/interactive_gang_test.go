package work

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func TestCopyInput_GivesARepeatedGangAllOrAnError(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]error{"": nil, "rows": errInputConsumed} {
		shared := cmdutil.NewFanout(strings.NewReader(input))
		first, err := io.ReadAll(copyInput(shared))
		require.NoError(t, err)
		require.Equal(t, input, string(first))

		_, err = io.ReadAll(copyInput(shared))
		require.Equal(t, want, err)
	}
}
