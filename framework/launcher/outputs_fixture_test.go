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
	"github.com/meros-project/meros/offer"
)

var writeOutputsFixture = flag.String("write-outputs-fixture", "", "write the records of TestStored_OutputsOnFailure to this new file")

// The fixture has a held job that stores its report even if it fails.
func TestStored_OutputsOnFailure(t *testing.T) {
	t.Parallel()
	tests := func(onFailure bool) launcher.Task {
		task := timedJob("tests", "1s")
		task.Held = true
		task.Task.Files = &offer.Files{Outputs: []string{"report"}, OutputsOnFailure: onFailure}
		return task
	}
	if *writeOutputsFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		require.NoError(t, x.submit(0, tests(true)))
		x.Run(10 * time.Second)
		writeRecords(x, st, *writeOutputsFixture)
	}
	x := openRecords(t, "testdata/store-outputs-on-failure.json")
	require.ErrorIs(t, x.submit(0, tests(false)), launcher.ErrIDReused)
	require.NoError(t, x.submit(0, tests(true)), "the same content")
	x.admin(0, queue.Admin{Op: queue.Release, ID: "tests"})
	x.wait(0, "tests")
	require.True(t, x.runs("tests")[0].Task.Files.OutputsOnFailure)
}
