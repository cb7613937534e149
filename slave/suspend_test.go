package slave

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
)

func TestSuspendWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, slept := time.Now(), time.Hour
		w := newSuspendWatch(func() time.Duration { return time.Since(began) + slept })
		require.NoError(t, w.check([]message.Envelope{{Message: &message.SlaveRegistered{PingLimit: 15 * time.Second}}}))

		time.Sleep(time.Minute)
		require.NoError(t, w.check(nil), "silence is the core's business")
		slept += 14 * time.Second
		require.NoError(t, w.check(nil))
		slept += 15 * time.Second
		require.ErrorContains(t, w.check(nil), "suspended for 15s")
	})
}
