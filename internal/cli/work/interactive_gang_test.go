package work

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSharedInput_GivesARepeatedGangAllOrAnError(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]error{"": nil, "rows": errInputConsumed} {
		shared := &sharedInput{from: strings.NewReader(input)}
		first, err := io.ReadAll(shared.newCopy())
		require.NoError(t, err)
		require.Equal(t, input, string(first))

		_, err = io.ReadAll(shared.newCopy())
		require.Equal(t, want, err)
	}
}
