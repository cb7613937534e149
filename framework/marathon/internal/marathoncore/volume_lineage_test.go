package marathoncore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A movedDatabase was saved while db1 ran on slave s1. Tests say which copies the slaves have now.
type movedDatabase struct {
	*world
	do func(cmd, input string, args ...string) string
}

func newMovedDatabase(t *testing.T) movedDatabase {
	w, do := newDatabase(t)
	do("election", "")
	do("next-leader", "")
	do("place", "")
	do("run", w.name(w.c.Volumes()[0].ID))
	do("save", "")
	w.volumes = &offer.VolumeList{}
	return movedDatabase{w, do}
}

func (d movedDatabase) original() string { return d.name(d.c.Volumes()[0].ID) }

// list has a slave report volumes, and returns their name.
func (d movedDatabase) list(task string, slave offer.SlaveID, labels ...resource.Label) string {
	labels = append(labels, d.c.appOf("/db").want.origin().Labels()...)
	labels = append(labels, resource.Label{Key: inventory.TaskLabel, Value: task})
	d.volumes.Volumes = append(d.volumes.Volumes, offer.ListedVolume{ID: task + ".0", Role: "db", Slave: slave, Hostname: string(slave), Labels: labels, Own: true})
	return d.name(task)
}

// listCopy adds a copy of the recorded volumes, whose source is gone.
func (d movedDatabase) listCopy(generation int, state inventory.CopyState) string {
	labels := inventory.Origin{CopyOf: "db.between"}.Labels()
	if state != inventory.Unstamped {
		labels = append(labels, inventory.Stamp{Lineage: d.c.Volumes()[0].Lineage, Generation: generation}.Labels()...)
	}
	if state == inventory.Filling || state == inventory.Untracked {
		labels = inventory.MarkCopy(labels)
		labels[len(labels)-1].Value = string(state)
	}
	n := len(d.volumes.Volumes)
	return d.list(fmt.Sprintf("db.00000000-0000-4000-8000-%012d", n), offer.SlaveID(fmt.Sprint("copy", n)), labels...)
}

func (d movedDatabase) waiting() (names []string) {
	for _, t := range d.waits {
		names = append(names, d.name(string(t.Task.ID)))
	}
	return names
}

func TestLineage_RestoreChoosesACopy(t *testing.T) {
	type found struct {
		generation int
		state      inventory.CopyState
	}
	const original, operator = -1, -2
	for name, tc := range map[string]struct {
		copies []found
		want   int // the copy on which the instance starts
	}{
		"moved twice":                 {[]found{{3, inventory.Recorded}}, 0},
		"all copies remain":           {[]found{{3, inventory.Recorded}, {2, inventory.Recorded}}, 0},
		"interrupted move":            {[]found{{2, inventory.Filling}}, original},
		"interrupted second move":     {[]found{{3, inventory.Filling}, {2, inventory.Recorded}}, 1},
		"source of a move is missing": {[]found{{3, inventory.Filling}}, operator},
		"tie":                         {[]found{{2, inventory.Recorded}, {2, inventory.Recorded}}, operator},
		"older slave":                 {[]found{{2, inventory.Untracked}}, operator},
		"older slave in between":      {[]found{{2, inventory.Untracked}, {3, inventory.Recorded}}, 1},
		"moved by an older Marathon":  {[]found{{0, inventory.Unstamped}}, operator},
	} {
		t.Run(name, func(t *testing.T) {
			d := newMovedDatabase(t)
			first := d.list(d.id(d.original()), "s1")
			var names []string
			for _, c := range tc.copies {
				names = append(names, d.listCopy(c.generation, c.state))
			}
			d.do("restore", "")
			d.do("end", first)
			d.pass(20 * time.Minute)
			switch tc.want {
			case original:
				require.Equal(t, []string{first}, d.waiting())
			case operator:
				require.Empty(t, d.waiting())
				require.Contains(t, d.problemCodes(), "volume-awaits-adoption")
				d.do("change-volumes", `{"action":"adopt"}`, "/db", names[0])
				d.do("next-leader", "")
				d.pass(time.Minute)
				require.Equal(t, names[:1], d.waiting())
			default:
				require.Equal(t, []string{names[tc.want]}, d.waiting())
			}
		})
	}
}

// A task that began after the save has no record of its version and ports, so it is restarted.
func TestLineage_HoldAnnouncesTheRestartOfANewerTask(t *testing.T) {
	d := newMovedDatabase(t)
	first := d.list(d.id(d.original()), "s1")
	newest := d.listCopy(3, inventory.Recorded)
	out := d.do("restore", "", "hold")
	out += d.do("end", first)
	out += d.do("unknown", newest)
	out += d.do("pass", "", "1m")
	require.NotContains(t, out, "kill")
	announced := d.do("announced", "")
	require.Equal(t, 1, strings.Count(announced, "resume-ends-work"), announced)
	require.Contains(t, announced, "has 1 instance newer than the backup, which will stop, and restart on the newest data")

	d.do("resume", "")
	require.Contains(t, d.do("pass", "", "1m"), "kill unknown "+newest)
	require.Equal(t, []string{newest}, d.waiting())
}

func TestLineage_RestoreDoesNotWaitForTheOldSlave(t *testing.T) {
	d := newMovedDatabase(t)
	first, newest := d.original(), d.listCopy(3, inventory.Recorded)
	d.do("restore", "")
	d.do("lose", first)
	d.pass(time.Minute)
	require.Equal(t, []string{newest}, d.waiting())
}

// The slave with the newer copy returns long after the instance has started on the old one.
func TestLineage_LateSlaveIsAConflict(t *testing.T) {
	begin := func(t *testing.T) (d movedDatabase, first, late string) {
		d = newMovedDatabase(t)
		first = d.list(d.id(d.original()), "s1")
		d.do("restore", "")
		d.do("run", first)
		d.pass(time.Hour)
		late = d.listCopy(3, inventory.Recorded)
		out := d.do("unknown", late) + d.do("pass", "", "1m")
		require.NotContains(t, out, "kill")
		require.Contains(t, d.problemCodes(), "volume-conflict")
		require.Contains(t, d.do("change-volumes", `{"action":"hold","target":true}`, "/db", first), "answer 409")
		return d, first, late
	}
	t.Run("KeepOwn", func(t *testing.T) {
		d, first, late := begin(t)
		require.Contains(t, d.do("change-volumes", `{"action":"adopt"}`, "/db", first), "kill unknown "+late)
		d.do("next-leader", "")
		d.do("end", first)
		d.pass(time.Minute)
		require.Equal(t, []string{first}, d.waiting())
		require.Subset(t, d.waits[0].VolumeLabels, inventory.Stamp{Lineage: d.id(first), Generation: 4}.Labels())
	})
	t.Run("UseCopy", func(t *testing.T) {
		d, first, late := begin(t)
		out := d.do("change-volumes", `{"action":"adopt"}`, "/db", late) + d.do("pass", "", "1m")
		require.Contains(t, out, "kill "+first)
		require.NotContains(t, out, "wipe")
		require.Equal(t, []string{late}, d.waiting())
		require.Equal(t, []VolumeCopy{{d.id(first), 1, "outdated"}}, d.c.Volumes()[0].Copies)
	})
	t.Run("CopyGoesAway", func(t *testing.T) {
		d, first, _ := begin(t)
		d.volumes.Volumes = d.volumes.Volumes[:1]
		d.do("end", first)
		d.pass(time.Minute)
		require.Empty(t, d.waiting())
	})
}

// The next leader sees the same restore, and must not replace volumes that were written since.
func TestLineage_FailoverRemembersWritesSinceTheRestore(t *testing.T) {
	d := newMovedDatabase(t)
	first := d.list(d.id(d.original()), "s1")
	d.do("restore", "")
	d.do("run", first)
	d.pass(time.Minute)
	d.listCopy(2, inventory.Recorded)
	d.do("next-leader", "")
	d.do("end", first)
	d.pass(time.Minute)
	require.Empty(t, d.waiting())
	require.Contains(t, d.problemCodes(), "volume-awaits-adoption")
}

func TestSurvey_NamesTheVolumesOfAnUnknownApp(t *testing.T) {
	d := newMovedDatabase(t)
	d.list("team_cache.00000000-0000-4000-8000-000000000000", "s1")
	clear(d.store)
	d.do("next-leader", "")
	d.pass(time.Minute)
	require.Equal(t, []string{"volume-orphaned"}, d.problemCodes())
	require.Equal(t, "/team/cache", d.c.problems[0].Subject)

	d.volumes.Volumes = nil
	d.pass(time.Minute)
	require.Empty(t, d.problemCodes())
}

// The fixture is a store as this package wrote it when records first had a lineage: /db was restored,
// and then moved.
func TestLoad_VolumeLineageFixture(t *testing.T) {
	v := loadFixture(t, "store-volume-lineage.json").c.appOf("/db").volumeRecords()
	require.Len(t, v, 1)
	require.Equal(t, 2, v[0].Generation)
	require.NotEqual(t, v[0].id(), v[0].Lineage)
	require.NotEmpty(t, v[0].Lineage)
	require.NotZero(t, v[0].Resumed)
}
