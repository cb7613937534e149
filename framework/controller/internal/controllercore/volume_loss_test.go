package controllercore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The fixture must never change. Its object has lost volumes twice, and has some that were seen
// after a restore.
func TestLoad_OpensFixtureWithALoss(t *testing.T) {
	w := openFile(t, "testdata/store-loss.txt", "", 2, nil)
	w.run(reviewEvery)
	lists := effectsOf[SetProblems](w)
	require.Len(t, lists, 1)
	require.Equal(t, "has given up the volumes of 2 instances, which may run on empty ones: the data of script~db~0~in69ofl7b0 were on host-1, which is gone", lists[0][0].Message)

	o, _ := w.objects.Get("db")
	require.Equal(t, string(w.entries[0].Value), string(entry("", &lossRecord{o.meta.UID, *o.loss}).Value))
	idle, _ := o.tasks.Get("0")
	require.Equal(t, w.restored, idle.Verified)
	require.Equal(t, string(w.entries[3].Value), string(entry("", &idle.taskRecord).Value))
}
