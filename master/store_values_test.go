package master

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/master/internal/snapshots"
	"github.com/meros-project/meros/master/internal/stores"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A coldFSM has one store whose values are all in files.
type coldFSM struct {
	*fsm
	t      *testing.T
	values *stores.Values
	dir    string
	seq    uint64
}

func newColdFSM(t *testing.T) *coldFSM {
	f := &coldFSM{t: t, dir: t.TempDir()}
	f.values = stores.NewValues(f.dir, 1)
	t.Cleanup(f.values.Open())
	f.fsm = newFSM(f.values.Backing())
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
	fetch := kvtable.Query{Places: []kvtable.Place{{Key: "k"}}}

	t.Run("Snapshot", func(t *testing.T) {
		f, other := newColdFSM(t), newColdFSM(t)
		require.NoError(t, f.commit(keyvalue.Change{Key: "k", Value: input}))
		require.NoError(t, f.commit(keep))
		require.NoError(t, other.commit(keyvalue.Change{Key: "replaced", Value: input}))
		var saved bytes.Buffer
		_, err := snapshots.Of(f.view()).WriteTo(&saved)
		require.NoError(t, err)
		require.NoError(t, other.Restore(&saved))
		use, _ := other.values.Files.Use()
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
			_, err := snapshots.Of(f.view()).WriteTo(io.Discard)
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
			require.ErrorContains(t, f.values.Watch(t.Context()), names[0], "the master stops")
		})
	}
}
