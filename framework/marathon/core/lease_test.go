package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The fixture is a store as this package first wrote it for an app and a pod with a lease.
func TestLoad_LeaseFixture(t *testing.T) {
	w := loadFixture(t, "store-lease.json")
	require.Len(t, w.waits, 2)
	for _, waiting := range w.waits {
		require.Equal(t, time.Minute, waiting.Task.Lease)
	}
}
