package zookeeper

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/integrity"
	"github.com/meros-project/meros/internal/testutil/damage"
)

// sealedPointer is a snapshot record as the first release with checksums wrote it.
const sealedPointer = `{"crc32c":"714a4e97","index":12,"dir":"0000000000000012-0a0b0c0d","chunks":1,"bytes":99,"before":""}` + "\n"

func TestParsePointerFindsEveryFlip(t *testing.T) {
	want := pointer{Index: 12, Dir: "0000000000000012-0a0b0c0d", Chunks: 1, Bytes: 99}
	written, err := integrity.MarshalJSON(want)
	require.NoError(t, err)
	require.Equal(t, sealedPointer, string(written))
	for bit := range 8 * len(sealedPointer) {
		data := []byte(sealedPointer)
		data[bit/8] ^= 1 << (bit % 8)
		if got, err := parsePointer(data); err != nil {
			require.ErrorIs(t, err, ErrDamaged)
		} else {
			require.Equal(t, want, got)
		}
	}
}

func TestVerifySurvivesDamage(t *testing.T) {
	dir := t.TempDir()
	folder, err := election.OpenFolder(dir, election.Identity{Elector: "zookeeper", Cluster: "meros", Node: "m-1"})
	require.NoError(t, err)
	require.NoError(t, (&Elector{folder: folder}).remember("0123456789abcdef"))
	require.NoError(t, folder.Close())
	require.FileExists(t, filepath.Join(dir, ensembleFile))
	damage.Sweep(t, dir, func(t *testing.T, dir string) (string, error) {
		if err := Verify(dir); err != nil {
			return "", err
		}
		e := &Elector{folder: &election.Folder{Dir: dir}}
		require.NoError(t, e.recall())
		id, err := election.ReadIdentity(dir)
		return fmt.Sprint(id, e.known), err
	})
}

func TestVerifyProposals(t *testing.T) {
	batch := []proposal{{entry: []byte("a"), sum: integrity.Checksum([]byte("a"))}, {entry: []byte("B"), sum: integrity.Checksum([]byte("b"))}}
	require.NoError(t, verifyProposals(5, batch[:1]))
	require.ErrorContains(t, verifyProposals(5, batch), "entry 6 changed in memory")
}

// A node that is changed or deleted on the ensemble stops a master before it leads.
func TestElectorRefusesDamagedNodes(t *testing.T) {
	t.Parallel()
	servers := startEnsemble(t, 1)
	c := client(t, servers[0], "")
	change := func(path, from, to string) {
		data, _, err := c.Get(path)
		require.NoError(t, err)
		require.Contains(t, string(data), from)
		_, err = c.Set(path, bytes.Replace(data, []byte(from), []byte(to), 1), -1)
		require.NoError(t, err)
	}
	for name, test := range map[string]struct {
		damage func(e *Elector, p pointer)
		says   string
	}{
		"entry":   {func(e *Elector, _ pointer) { change(e.entryPath(4), "second", "Second") }, "its checksum is wrong"},
		"pointer": {func(e *Elector, _ pointer) { change(e.pointerPath(), `"index":2`, `"index":3`) }, "its checksum does not match"},
		"gap":     {func(e *Elector, _ pointer) { require.NoError(t, c.Delete(e.entryPath(4), -1)) }, entryName(4) + " is missing"},
		"chunk":   {func(e *Elector, p pointer) { require.NoError(t, c.Delete(e.chunkPath(p.Dir, 0), -1)) }, "a chunk of snapshot"},
	} {
		cfg := Config{Address: url(servers, "/"+name)}
		m := startMember(t, 0, cfg)
		term := m.next()
		require.NoError(t, propose(t, term, "saved"))
		require.NoError(t, m.elector.TakeSnapshot(t.Context()))
		for _, entry := range []string{"first", "second", "third"} {
			require.NoError(t, propose(t, term, entry))
		}
		require.NoError(t, m.stop())
		data, _, err := c.Get(m.elector.pointerPath())
		require.NoError(t, err)
		p, err := parsePointer(data)
		require.NoError(t, err)
		test.damage(m.elector, p)
		next := startMember(t, 1, cfg)
		err = next.end()
		next.ended <- err
		require.ErrorIs(t, err, ErrDamaged, name)
		require.ErrorContains(t, err, test.says)
	}
}
