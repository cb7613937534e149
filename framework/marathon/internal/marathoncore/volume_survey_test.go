package marathoncore

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func (w *world) problemCodes() (codes []string) {
	for _, p := range w.c.problems {
		codes = append(codes, p.Code)
	}
	return codes
}

// Release 4 stored the volumes of a stopped app as spare.
func TestSurvey_AppStoppedByRelease4WaitsForItsLostVolumes(t *testing.T) {
	w, do := newDatabase(t)
	do("place", "")
	do("run", "db1")
	do("patch", `{"instances":0}`, "/db")
	do("kill-done", "db1")
	do("rewrite", `"rank":1`+"\n"+`"spare":true`)
	w.volumes = &offer.VolumeList{Complete: []offer.SlaveID{"s1"}}
	do("next-leader", "")
	w.pass(time.Minute)

	do("patch", `{"instances":1}`, "/db")
	w.pass(time.Minute)
	require.Empty(t, w.waits)
	require.Contains(t, w.problemCodes(), "volume-missing")
	missing := w.c.problems[slices.Index(w.problemCodes(), "volume-missing")]
	require.Regexp(t, "first start every slave that is away.*meros volumes recover .*Only if no slave has the data, start empty", missing.Advice)
	require.Contains(t, do("change-volumes", `{"action":"acknowledge"}`, "/db", "db1"), "answer 409")

	do("change-volumes", `{"action":"hold","stop":true}`, "/db", "db1")
	require.Contains(t, do("change-volumes", `{"action":"delete","gone":true}`, "/db", "db1"), "launch db2")
}

func TestSurvey_LostSpareVolumesHoldUpOnlyAScaleOut(t *testing.T) {
	w, do := newDatabase(t)
	do("place", "")
	do("run", "db1")
	do("patch", `{"instances":2}`, "/db")
	do("place", "")
	do("run", "db2")
	do("patch", `{"instances":1}`, "/db")
	do("kill-done", "db2")
	w.volumes = &offer.VolumeList{Complete: []offer.SlaveID{"s2"}}
	do("next-leader", "")
	require.Contains(t, do("kill-done", "db1"), "launch db1")
	do("place", "")
	do("run", "db1")
	w.pass(time.Minute)
	require.Empty(t, w.problemCodes())

	do("patch", `{"instances":2}`, "/db")
	w.pass(time.Minute)
	require.Empty(t, w.waits)
	require.Contains(t, w.problemCodes(), "volume-missing")
}

// After a restore, the data of a slave that is gone may be in an orphan that does not name its source.
func TestSurvey_OffersAnOrphanForTheVolumesOfAGoneSlave(t *testing.T) {
	const orphan = "db.00000000-0000-4000-8000-000000000000"
	w, do := newDatabase(t)
	do("place", "")
	do("run", "db1")
	do("gone", "", "db1")
	labels := []resource.Label{{Key: inventory.TaskLabel, Value: orphan}}
	w.volumes = &offer.VolumeList{Volumes: []offer.ListedVolume{{ID: orphan + ".0", Role: "db", Slave: "s9", Labels: labels}}}
	do("next-leader", "")
	w.pass(time.Minute)
	require.Contains(t, w.problemCodes(), "volume-awaits-adoption")
	require.Contains(t, do("change-volumes", `{"action":"adopt"}`, "/db", orphan), "at home on s9")
}

// Since the save, the database has lost its slave and begun anew on another one.
func TestSurvey_RestoreDoesNotHideTheSuccessorOfLostVolumes(t *testing.T) {
	d := newMovedDatabase(t)
	first, successor := d.original(), d.list("db.00000000-0000-4000-8000-000000000009", "s2")
	d.do("restore", "")
	d.do("lose", first)
	d.pass(time.Minute)
	require.Contains(t, d.problemCodes(), "volume-orphaned")

	d.do("gone", "", first)
	d.pass(time.Minute)
	require.Empty(t, d.waiting())
	require.Contains(t, d.problemCodes(), "volume-awaits-adoption")
	d.do("change-volumes", `{"action":"adopt"}`, "/db", successor)
	d.pass(time.Minute)
	require.Equal(t, []string{successor}, d.waiting())
}

// The orphan's slave has returned since the last routine list.
func TestSurvey_ScaleOutLooksForOrphansFirst(t *testing.T) {
	const orphan = "db.00000000-0000-4000-8000-000000000000"
	w, do := newDatabase(t)
	do("place", "")
	do("run", "db1")
	w.volumes = &offer.VolumeList{}
	do("next-leader", "")
	w.pass(inventory.Routine + inventory.Routine/2)

	labels := []resource.Label{{Key: inventory.TaskLabel, Value: orphan}}
	w.volumes = &offer.VolumeList{Volumes: []offer.ListedVolume{{ID: orphan + ".0", Role: "db", Slave: "s9", Labels: labels}}}
	require.NotContains(t, do("patch", `{"instances":2}`, "/db"), "launch db2")
	w.pass(time.Minute)
	require.Contains(t, w.problemCodes(), "volume-awaits-adoption")
}

// The app was deleted and applied again after the backup, so its data are in the trash.
func TestSurvey_NamesTheTrashBesideAReplacement(t *testing.T) {
	const orphan = "db.00000000-0000-4000-8000-000000000000"
	w, do := newDatabase(t)
	do("place", "")
	do("run", "db1")
	do("patch", `{"instances":0}`, "/db")
	do("kill-done", "db1")
	labels := []resource.Label{{Key: inventory.TaskLabel, Value: orphan}}
	w.volumes = &offer.VolumeList{Complete: []offer.SlaveID{"s1"},
		Volumes: []offer.ListedVolume{{ID: orphan + ".0", Role: "db", Slave: "s9", Labels: labels}}}
	do("next-leader", "")
	w.pass(time.Minute)
	do("patch", `{"instances":1}`, "/db")
	w.pass(time.Minute)

	require.Contains(t, w.problemCodes(), "volume-awaits-adoption")
	advice := w.c.problems[slices.Index(w.problemCodes(), "volume-awaits-adoption")].Advice
	require.Regexp(t, "started empty.*meros volumes --trash.*meros volumes save .*meros volumes delete "+orphan, advice)

	w.volumes = &offer.VolumeList{Complete: []offer.SlaveID{"s1", "s9"}}
	w.pass(time.Minute)
	require.Empty(t, w.waits)
	require.Contains(t, w.problemCodes(), "volume-missing")
}
