package valuefiles

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer/keyvalue"
)

func newFiles(t *testing.T, cfg Config) *Files {
	cfg.Dir = filepath.Join(t.TempDir(), "values")
	f := New(cfg)
	f.segmentBytes = 8 << 10
	t.Cleanup(f.Close)
	return f
}

func (f *Files) names() []string {
	names, _ := filepath.Glob(filepath.Join(f.cfg.Dir, "*"))
	return names
}

func contents(t *testing.T, table *kvtable.Table) map[string][]byte {
	all := map[string][]byte{}
	require.NoError(t, table.Read("", "", func(e keyvalue.Entry) bool {
		all[e.Key] = e.Value
		return true
	}))
	return all
}

// A table and its old copies read what a table in memory does, the garbage stays bounded, and files
// go when nothing refers to them.
func TestFiles_RandomCommits(t *testing.T) {
	f := newFiles(t, Config{HotBytes: 5000})
	random := rand.NewChaCha8([32]byte{1})
	draw := rand.New(random)
	table, model := kvtable.New(f), new(kvtable.Table)
	var copies [][2]*kvtable.Table
	for step := range 3000 {
		c := keyvalue.Change{Key: fmt.Sprint(draw.IntN(1 + draw.IntN(200))), Value: make([]byte, draw.IntN(2000)), Delete: draw.IntN(5) == 0}
		_, _ = random.Read(c.Value)
		require.Equal(t, model.Commit([]keyvalue.Change{c}, 1<<30), table.Commit([]keyvalue.Change{c}, 1<<30))
		require.Equal(t, model.Bytes(), table.Bytes())
		use, err := f.Use()
		require.NoError(t, err)
		require.LessOrEqual(t, use.Hot, int64(5000))
		require.LessOrEqual(t, use.Disk, 2*use.Cold+6*f.segmentBytes)
		if step%500 == 0 {
			copies = append(copies, [2]*kvtable.Table{table.Copy(), model.Copy()})
			runtime.GC()
		}
	}
	for _, pair := range append(copies, [2]*kvtable.Table{table, model}) {
		require.Equal(t, contents(t, pair[1]), contents(t, pair[0]))
		want, _ := pair[1].Excerpts(kvtable.Query{}, 1<<20)
		got, _ := pair[0].Excerpts(kvtable.Query{}, 1<<20)
		require.Equal(t, want, got)
	}
	table.Release()
	use, _ := f.Use()
	require.Zero(t, use.Hot+use.Cold)
	require.Eventually(t, func() bool {
		runtime.GC()
		return len(f.names()) == 1
	}, time.Minute, 10*time.Millisecond)
}

func TestFiles_DamageIsNeverTrusted(t *testing.T) {
	value := bytes.Repeat([]byte("v"), 1000)
	for name, damaged := range map[string][]byte{"flipped": append(bytes.Clone(value[1:]), 'w'), "cut": value[:999], "empty": nil} {
		t.Run(name, func(t *testing.T) {
			var reported error
			f := newFiles(t, Config{OnFailure: func(err error) { reported = err }})
			cold := f.Keep(value)
			require.NoError(t, os.WriteFile(f.names()[0], damaged, 0o600))
			got, err := cold.Read()
			require.Nil(t, got)
			require.ErrorContains(t, err, f.names()[0])
			require.Equal(t, err, reported)
		})
	}
}

func TestFiles_FailedWriteKeepsValueInMemory(t *testing.T) {
	f := newFiles(t, Config{})
	require.NoError(t, os.WriteFile(f.cfg.Dir, nil, 0o600))
	require.Nil(t, f.Keep(make([]byte, 1000)))
	use, err := f.Use()
	require.Error(t, err)
	require.Equal(t, Use{Hot: 1000}, use)
}

func TestFiles_RemoveStaleLeavesOtherFiles(t *testing.T) {
	f := newFiles(t, Config{})
	require.NoError(t, os.Mkdir(f.cfg.Dir, 0o700))
	other := filepath.Join(f.cfg.Dir, "other")
	require.NoError(t, os.WriteFile(other, nil, 0o600))
	require.NoError(t, os.WriteFile(other+suffix, nil, 0o600))
	f.RemoveStale()
	require.Equal(t, []string{other}, f.names())
}
