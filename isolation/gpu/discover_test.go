package gpu

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer/resource"
)

// lateIsolator has its devices after a delay, and fails with missing until then.
func lateIsolator(t *testing.T, dir string, delay time.Duration, missing error) *Isolator {
	appears := time.Now().Add(delay)
	i, err := New(Config{Dir: dir, Discover: func() (Config, error) {
		if time.Now().Before(appears) {
			return Config{}, missing
		}
		return newIsolator(t, dir).cfg, nil
	}})
	require.NoError(t, err)
	return i
}

func TestDiscover_LaunchWaitsAndKeepsRecoveredDevices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		requireGPUs(t, newIsolator(t, dir), "old", 1, "a")
		i := lateIsolator(t, dir, time.Minute, errors.New("no spec"))
		require.NoError(t, i.Recover(t.Context(), []isolation.Recovered{{Spec: specOf("old", 1)}}))
		requireGPUs(t, i, "none", 0, "")
		_, err := i.Discover()
		require.EqualError(t, err, "no spec")
		requireGPUs(t, i, "new", 2, "b,c")
	})
}

func TestDiscover_CountsUntilDevicesAppear(t *testing.T) {
	for wait, missing := range map[time.Duration]error{0: nil, discoveryGrace: errors.New("no spec")} {
		synctest.Test(t, func(t *testing.T) {
			i := lateIsolator(t, t.TempDir(), time.Hour, missing)
			requireGPUs(t, i, "counted", 1, "")
			require.Equal(t, wait, time.Since(i.created))
			require.NoError(t, i.Update(t.Context(), "counted", resource.Must("gpus:2"), nil))
			_, err := i.Discover()
			require.Equal(t, missing, err)
			i.cfg.Confined = func() bool { return true }
			_, err = i.Discover()
			require.Error(t, err, "the cgroup denies every device")
			err = i.Prepare(t.Context(), specOf("confined", 1), new(isolation.Plan))
			require.Equal(t, missing != nil, err != nil, "it fails only where a card is expected: %v", err)
			time.Sleep(time.Hour)
			requireGPUs(t, i, "late", 1, "a")
		})
	}
}
