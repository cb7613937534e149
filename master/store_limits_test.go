package master

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

func TestStoreLimits(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	var use registry.StoreUse
	free := int64(100 * gib)
	l := &storeLimits{maxSnapshot: 4 * gib, budget: 1 << 40, files: newStoreValues(t.TempDir(), 0).files,
		use: func() registry.StoreUse { return use }, space: func(string) (int64, int64) { return free, 200 * gib }}
	// expect checks the limits of a submission and of accepted work, in MiB.
	expect := func(admitted, accepted int64, why string) {
		t.Helper()
		now := l.compute(l.smallestRoom(), use)
		got := [2]int64{now.apply(&message.CommitStore{Admits: true}, 0).Limit / mib, now.apply(&message.CommitStore{}, 0).Limit / mib}
		require.Equal(t, [2]int64{admitted, accepted}, got, why)
	}
	expect(240, 256, "the other masters are not known")
	l.observe([]masterhttp.Room{{Capacity: 10 * gib}, {}}, true)
	expect(240, 256, "one has no value files")
	l.observe([]masterhttp.Room{{Capacity: gib}}, true)
	expect(720, 768, "the smallest disk")
	l.observe([]masterhttp.Room{{Capacity: 10 * gib}}, true)
	use = registry.StoreUse{Bytes: 2 * gib, Largest: 2 * gib}
	expect(2640, 2816, "MaxSnapshot")

	free = 3 * gib
	expect(0, 2304, "a full disk")
	require.Equal(t, "master-disk-low", l.problems()[0].Code)
	free, l.budget = 100*gib, 1<<40
	l.observe([]masterhttp.Room{{Capacity: 10 * gib, LowMemory: true}}, true)
	expect(16, 2304, "another master is short of memory")

	l.observe([]masterhttp.Room{{}}, true)
	l.beginEpoch()
	expect(0, 2304, "a master has come back without value files")

	roomy := peerReport{heard: true, room: masterhttp.Room{Capacity: 10 * gib}}
	l.observe(roomsOf([]peerReport{roomy, {}}))
	expect(2640, 2816, "a backlog takes work while a master is down")
	use = registry.StoreUse{Bytes: 100 * mib, Largest: 100 * mib}
	l.beginEpoch()
	expect(240, 256, "limits do not rise while a master has never reported")
	l.each = 100 * mib
	require.EqualValues(t, 100*mib, l.compute(l.smallestRoom(), use).each, "a setting holds")
}

// A coldFSM has one store whose values are all in files.
type coldFSM struct {
	*fsm
	t      *testing.T
	values *storeValues
	dir    string
	seq    uint64
}

func newColdFSM(t *testing.T) *coldFSM {
	f := &coldFSM{t: t, dir: t.TempDir()}
	f.values = newStoreValues(f.dir, 1)
	t.Cleanup(f.values.open())
	f.fsm = newFSM(f.values.backing())
	require.NoError(t, f.apply(&registry.Open{Cluster: "c", Level: registry.NewestLevel}))
	require.NoError(t, f.apply(&registry.AdmitFramework{Framework: offer.Framework{Name: "f"}}))
	return f
}

func (f *coldFSM) apply(op registry.Op) error {
	entry, err := wire.AppendEntry(nil, registry.Entry{Reign: 1, Commands: []registry.Command{{Key: duty.RandomKey(), Op: op}}})
	require.NoError(f.t, err)
	_, err = f.Apply(1, entry)
	return err
}

func (f *coldFSM) commit(c keyvalue.Change) error {
	f.seq++
	return f.apply(&registry.CommitStore{Framework: "f-1", Instance: offer.UUID{1}, Seq: f.seq, Last: true,
		Commits: [][]keyvalue.Change{{c}}, Limit: 1 << 30, Total: 1 << 30})
}

func TestColdValues(t *testing.T) {
	input := bytes.Repeat([]byte("input"), 1000)
	keep := keyvalue.Change{Key: "k", Value: []byte("tail"), If: keyvalue.Condition(keptprefix.Condition(input))}
	fetch := keyvalue.Query{Places: []keyvalue.Place{{Key: "k"}}}

	t.Run("Snapshot", func(t *testing.T) {
		f, other := newColdFSM(t), newColdFSM(t)
		require.NoError(t, f.commit(keyvalue.Change{Key: "k", Value: input}))
		require.NoError(t, f.commit(keep))
		require.NoError(t, other.commit(keyvalue.Change{Key: "replaced", Value: input}))
		var saved bytes.Buffer
		_, err := snapshot{f.view()}.WriteTo(&saved)
		require.NoError(t, err)
		require.NoError(t, other.Restore(&saved))
		use, _ := other.values.files.Use()
		require.EqualValues(t, len(input)+4, use.Cold)
		got, _, err := other.view().Excerpts("f-1", offer.UUID{1}, fetch)
		require.NoError(t, err)
		require.Equal(t, string(input)+"tail", string(got.List[0].Head))
		_, refused, _ := other.view().Excerpts("f-1", offer.UUID{2}, fetch)
		require.Equal(t, offer.ReasonFrameworkConflict, refused)
	})

	for name, read := range map[string]func(*coldFSM) error{
		"KeptPrefix": func(f *coldFSM) error { return f.commit(keep) },
		"List":       func(f *coldFSM) error { return f.apply(&registry.ReadStore{Framework: "f-1", Instance: offer.UUID{1}}) },
		"Scan":       func(f *coldFSM) error { return f.view().ScanStore("f-1", func(keyvalue.Entry) bool { return true }) },
		"Snapshot": func(f *coldFSM) error {
			_, err := snapshot{f.view()}.WriteTo(io.Discard)
			return err
		},
		"Fetch": func(f *coldFSM) error {
			_, _, err := f.view().Excerpts("f-1", offer.UUID{1}, fetch)
			return err
		},
	} {
		t.Run("Damaged"+name, func(t *testing.T) {
			f := newColdFSM(t)
			require.NoError(t, f.commit(keyvalue.Change{Key: "k", Value: input}))
			names, _ := filepath.Glob(filepath.Join(f.dir, "*"))
			require.NoError(t, os.WriteFile(names[0], bytes.ToUpper(input), 0o600))
			require.ErrorContains(t, read(f), "checksum")
			require.ErrorContains(t, f.values.watch(t.Context()), names[0], "the master stops")
		})
	}
}
