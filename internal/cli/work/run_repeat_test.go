package work

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTakesData_IsFalseForTheNullDevice(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer null.Close()
	require.False(t, takesData(null))
}

// An attempt's first output may arrive after the decision to repeat it.
func TestAttemptWriter_DiscardsLateOutput(t *testing.T) {
	var out strings.Builder
	first, second := &attemptWriter{out: &out}, &attemptWriter{out: &out}
	require.True(t, first.withdraw())
	_, _ = io.WriteString(first, "late")
	_, _ = io.WriteString(second, "whole")
	require.Equal(t, "whole", out.String())
	require.False(t, second.withdraw())
}
