package controllercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer/keyvalue"
)

// The fixture must never change. In it, release 4 has deleted "gone", and deleted and created "again".
func TestLoad_OpensFixtureWithInputs(t *testing.T) {
	w := openFile(t, "testdata/store-v2.txt", "first", 2, nil)
	o, _ := w.objects.Get("web")
	rewritten := newObject("web").attachmentChanges(&o.attachments)
	require.Len(t, rewritten, 3)
	for _, change := range rewritten {
		require.Contains(t, w.entries, keyvalue.Entry{Key: change.Key, Value: change.Value})
	}
	result, _ := w.planEvent(o, &Request{Input: "restart", EventID: "1"}, []byte("{}"), new(o.inbox))
	require.Equal(t, kindapi.Unchanged, result)

	require.Equal(t, []string{"again", "web"}, w.Names())
	again, _ := w.Input("again")
	require.Empty(t, again.Events)
	var changes []keyvalue.Change
	for _, c := range effectsOf[Commit](w) {
		changes = append(changes, c.Changes...)
	}
	require.Subset(t, changes, []keyvalue.Change{entry("event/again", nil), entry("value/gone", nil)})

	w.run(stuckAfter)
	lists := effectsOf[SetProblems](w)
	last := lists[len(lists)-1]
	require.Equal(t, []string{"object-blocked", "object-event-waiting"}, []string{last[0].Code, last[1].Code})
}

func TestMark_HoldsForOneBuild(t *testing.T) {
	for build, passes := range map[string]int64{"first": 1, "second": 2} {
		require.Equal(t, passes, openFile(t, "testdata/store-v2.txt", build, 2, nil).counters.Passes, build)
	}
}

// Release 4 reads the entry with decodeTask.
func TestMetadata_IsAnIdleTaskToRelease4(t *testing.T) {
	task, err := new(loader).decodeTask("", entry("", (&Metadata{UID: "u"}).stored()).Value)
	require.NoError(t, err)
	require.Equal(t, taskRecord{ID: "u", Ended: true, Stopping: true, Idle: true}, task.taskRecord)
	require.False(t, ValidKey(metadataKey))
}
