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
	"github.com/meros-project/meros/offer/resource"
)

var writePatientFixture = flag.String("write-patient-fixture", "", "write the records of TestStored_APatientJobStaysPatient to this new file")

// Behind a job with a time limit, only a patient job is promised no start.
func TestStored_APatientJobStaysPatient(t *testing.T) {
	t.Parallel()
	wholeSlave := func(id string) launcher.Task {
		task := timedJob(id, "5m")
		task.Slave = "s-1"
		task.Task.Resources = resource.Must("cpus:4;mem:32")
		task.Task.MaxCompletion = 8 * time.Hour
		return task
	}
	if *writePatientFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		patient := wholeSlave("patient")
		patient.Patient = true
		require.NoError(t, x.submit(0, wholeSlave("first"), patient))
		x.admin(0, queue.Admin{Op: queue.Hold, ID: "patient"})
		x.wait(0, "first")
		writeRecords(x, st, *writePatientFixture)
	}

	x := openRecords(t, "testdata/store-patient.json")
	require.NoError(t, x.submit(0, wholeSlave("blocker")))
	x.Run(10 * time.Second)
	x.admin(0, queue.Admin{Op: queue.Release, ID: "patient"})
	x.Run(2 * time.Minute)
	x.inspect(0, "patient") // asks the master for its reason
	x.Run(5 * time.Second)
	require.Contains(t, x.inspect(0, "patient").Why, "its start time is unknown")
}
