//go:build unix

package supervisor

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestHandover_KeepsFilesOpenInTransit(t *testing.T) {
	control, supervisor, err := socketPair()
	require.NoError(t, err)
	defer supervisor.Close()
	var h handover
	go h.readConfirmations(control)

	send := func() (isClosed func() bool, err error) {
		a, b, err := os.Pipe()
		require.NoError(t, err)
		return func() bool {
			_, errA := a.Stat()
			_, errB := b.Stat()
			return errA != nil && errB != nil
		}, h.send(control, a, b)
	}
	firstClosed, err := send()
	require.NoError(t, err)
	secondClosed, err := send()
	require.NoError(t, err)
	require.False(t, firstClosed())

	_, err = supervisor.Write([]byte{0})
	require.NoError(t, err)
	testenv.Eventually(t, "the confirmed files are closed", firstClosed)
	require.False(t, secondClosed())

	require.NoError(t, supervisor.Close())
	testenv.Eventually(t, "the files for a dead supervisor are closed", secondClosed)
	lateClosed, err := send()
	require.Error(t, err)
	require.True(t, lateClosed())
}
