package controllertest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
)

func TestFunctions_CheckTheirFields(t *testing.T) {
	withFleet(t, setSpec{Count: 1}, func(f *fleet) {
		head, _ := envelope.Split(f.c.Live("a")[0].Task.Data)
		given, err := envelope.ParseAttempt(head)
		require.NoError(t, err)
		require.True(t, given.ChecksFields)
	})
}
