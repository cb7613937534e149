package launcher_test

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/store"
)

var writeRunnerFixture = flag.String("write-runner-fixture", "", "write the records of TestStored_RunnerAndPreferences to this new file")

// The fixture has a held job that names a runner and prefers some slaves.
func TestStored_RunnerAndPreferences(t *testing.T) {
	t.Parallel()
	module := timedJob("module", "1s")
	module.Held, module.Task.Runner = true, "wasm"
	module.Preferences = []launcher.Constraint{{Field: "disk", Op: launcher.Is, Value: "ssd"}}
	if *writeRunnerFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		require.NoError(t, x.submit(0, module))
		x.Run(10 * time.Second)
		writeRecords(x, st, *writeRunnerFixture)
	}
	x := openRecords(t, "testdata/store-runner.json")
	require.NoError(t, x.submit(0, module), "the same content")
	module.Preferences = nil
	require.Error(t, x.submit(0, module), "other content")
	x.admin(0, queue.Admin{Op: queue.Release, ID: "module"})
	require.NoError(t, x.wait(0, "module").Err())
	require.Equal(t, "wasm", x.runs("module")[0].Task.Runner)
}
