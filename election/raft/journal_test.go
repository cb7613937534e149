package raft

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// logOf is all that a store holds, in short.
func logOf(t *testing.T, s hraft.LogStore) string {
	first, err := s.FirstIndex()
	require.NoError(t, err)
	last, err := s.LastIndex()
	require.NoError(t, err)
	var b bytes.Buffer
	for i := first; i <= last && i > 0; i++ {
		var l hraft.Log
		require.NoError(t, s.GetLog(i, &l))
		require.Equal(t, i, l.Index)
		fmt.Fprintf(&b, "%d:%d:%d:%x:%d ", l.Index, l.Term, l.Type, l.Data[:min(len(l.Data), 4)], len(l.Data))
	}
	return b.String()
}

// afterCrash opens what is on the disk with this content of the journal.
func afterCrash(t *testing.T, dir string, journal []byte) string {
	to := t.TempDir()
	bolt, err := os.ReadFile(filepath.Join(dir, logFile))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(to, logFile), bolt, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(to, journalFile), journal, 0o600))
	s, err := openStore(filepath.Join(to, logFile))
	require.NoError(t, err)
	defer s.Close()
	return logOf(t, s)
}

// Writes, and entries that are removed at both ends, against a store in memory. After each the machine loses its power: whatever part of the last write
// has reached the disk, in sectors, all of its entries are there or none, and everything before it.
func TestJournal_AtomicWrites(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	dir := t.TempDir()
	open := func() logStore {
		s, err := openStore(filepath.Join(dir, logFile))
		require.NoError(t, err)
		return s
	}
	journal := func() []byte {
		b, err := os.ReadFile(filepath.Join(dir, journalFile))
		require.NoError(t, err)
		return b
	}
	s, model := open(), hraft.NewInmemStore()
	next, halves := uint64(1), 0
	for step := range 100 {
		before, was := journal(), logOf(t, s)
		switch op := r.IntN(20); {
		case op == 0 && next > 5: // a new leader's entries take the place of some
			last := next - 1
			next -= uint64(r.IntN(4)) + 1
			first, _ := model.FirstIndex()
			next = max(next, first)
			require.NoError(t, s.DeleteRange(next, last))
			require.NoError(t, model.DeleteRange(next, last))
			before, was = journal(), logOf(t, s)
		case op == 1 && next > 20: // behind a snapshot
			first, _ := model.FirstIndex()
			require.NoError(t, s.DeleteRange(first, next-10))
			require.NoError(t, model.DeleteRange(first, next-10))
			before, was = journal(), logOf(t, s)
		case op == 2:
			require.NoError(t, s.Close())
			s = open()
			before = journal()
		default:
			var logs []*hraft.Log
			for range 1 + r.IntN(4) {
				data := bytes.Repeat([]byte{byte(r.Uint32())}, []int{10, 3000, 100_000}[r.IntN(3)])
				logs = append(logs, &hraft.Log{Index: next, Term: uint64(step), Type: hraft.LogType(r.IntN(6)), Data: data})
				next++
			}
			require.NoError(t, s.StoreLogs(logs))
			require.NoError(t, model.StoreLogs(logs))
		}
		is := logOf(t, model)
		require.Equal(t, is, logOf(t, s), "step %d", step)
		after := journal()
		require.Equal(t, is, afterCrash(t, dir, after), "step %d", step)
		// The heading is flushed before the record, and the marker is written after its flush.
		if at := s.(*journaledStore).offset; was != is && !s.(*journaledStore).headerPending {
			copy(after[at:][:markerBytes], before[at:])
		}
		for i := journalBegin; i < len(after); i += 512 {
			if r.IntN(3) == 0 {
				copy(after[i:i+512], before[i:i+512])
			}
		}
		torn := afterCrash(t, dir, after)
		require.Contains(t, []string{was, is}, torn, "step %d", step)
		if was != is && torn == was {
			halves++
		}
	}
	require.Positive(t, halves, "or nothing was torn")
	require.NoError(t, s.Close())
	bolt, err := openBolt(filepath.Join(dir, logFile))
	require.NoError(t, err)
	require.Equal(t, logOf(t, model), logOf(t, bolt), "after a close all is in one file")
	require.NoError(t, bolt.Close())
}

func TestJournal_Damage(t *testing.T) {
	t.Parallel()
	for says, b := range map[string][]byte{"has 3 bytes": []byte("abc"), "it has no header": make([]byte, journalBytes)} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, journalFile), b, 0o600))
		_, err := openStore(filepath.Join(dir, logFile))
		require.ErrorContains(t, err, says)
		require.ErrorContains(t, err, journalFile)
	}
}
