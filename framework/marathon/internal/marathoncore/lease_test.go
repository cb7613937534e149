package marathoncore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// The fixture is a store as this package first wrote it for an app and a pod with a lease.
func TestLoad_LeaseFixture(t *testing.T) {
	w := loadFixture(t, "store-lease.json")
	require.Len(t, w.waits, 2)
	for _, waiting := range w.waits {
		require.Equal(t, time.Minute, waiting.Task.Lease)
	}
}

// A plan must not advise a lease where validation would refuse one.
func TestNeedsLease(t *testing.T) {
	app := spec.App{Labels: map[string]string{"MARATHON_SINGLE_INSTANCE_APP": "true"}}
	require.True(t, app.NeedsLease())
	app.Container = &spec.Container{Volumes: []spec.Volume{{Persistent: &spec.Persistent{}}}}
	require.False(t, app.NeedsLease())
}
