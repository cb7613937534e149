package task

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/restorewait"
)

// A large input waits for the file store, before its call reaches the launcher.
func TestStoreValue_NamesTheRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		restorewait.Set(t, func() bool { return true })
		defer restorewait.Remove(t)
		l, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer time.AfterFunc(time.Minute, cancel).Stop()
		_, err = storeValue(ctx, l, make([]byte, MaxInput+1), MaxInput)
		require.ErrorContains(t, err, "the restore of a backup")
	})
}
