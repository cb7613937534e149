package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/testutil/damage"
)

func numbered(i int) string { return fmt.Sprintf("entry-%02d-%s", i, strings.Repeat("x", 200)) }

func proposeNumbered(t *testing.T, term election.Term, from, to int) {
	for i := from; i < to; i++ {
		_, err := propose(term, numbered(i))
		require.NoError(t, err)
	}
}

// writeCrashed returns what kill -9 leaves of a single master: entries 0 to 9 in a snapshot, 10 to
// 19 in raft.db and 20 to 39 only in the journal.
func writeCrashed(t *testing.T) string {
	dir, crashed := t.TempDir(), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := &testCluster{t: t, net: newMemNet()}
		m := w.start("m0:1", dir, nil, func(c *Config) {
			c.TrailingLogs, c.Meet, c.Bootstrap = 1, true, []election.Peer{{Address: "m0:1"}}
		})
		_, term := w.leader(m)
		proposeNumbered(t, term, 0, 10)
		require.NoError(t, m.TakeSnapshot(t.Context()))
		proposeNumbered(t, term, 10, 20)
		m.stop()
		m = w.start("m0:1", dir, nil)
		_, term = w.leader(m)
		proposeNumbered(t, term, 20, 40)
		synctest.Wait()
		copyDir(t, dir, crashed)
		m.stop()
	})
	return crashed
}

// loadMaster runs a single master until it leads. Verify must have predicted the outcome.
func loadMaster(t *testing.T, dir string) (state string, err error) {
	_, verifyErr := Verify(dir)
	synctest.Test(t, func(t *testing.T) {
		m := (&testCluster{t: t, net: newMemNet()}).start("m0:1", dir, nil)
		var term election.Term
		select {
		case term = <-m.Terms():
		case <-time.After(time.Minute):
		}
		members, _ := m.Members(t.Context())
		m.cancel()
		if err = <-m.ended; err == nil {
			require.NotNil(t, term, "the master neither leads nor fails")
			state = fmt.Sprintf("%v reign %d\n%s", members, term.Reign(), m.state.text())
		}
	})
	require.Equal(t, err == nil, verifyErr == nil, "Run: %v\nVerify: %v", err, verifyErr)
	require.Equal(t, errors.Is(err, election.ErrDamaged), errors.Is(verifyErr, election.ErrDamaged), "Run: %v\nVerify: %v", err, verifyErr)
	return state, err
}

func TestElectorSurvivesDamage(t *testing.T) {
	t.Parallel()
	damage.Sweep(t, writeCrashed(t), loadMaster)
}

func TestElectorOpensFixture(t *testing.T) {
	t.Parallel()
	for _, fixture := range []string{"sealed.zip", "boltdb-sealed.zip"} { // format version 2, and today's
		requireFixtureOpens(t, damage.Fixture(t, "testdata/"+fixture, writeCrashed))
	}
}

func requireFixtureOpens(t *testing.T, dir string) {
	v, err := Verify(dir)
	require.NoError(t, err)
	require.Equal(t, Verified{Node: datadir.DeriveID("m0:1"), Term: 3, LastIndex: 45, Snapshots: 1}, v)
	got, err := loadMaster(t, dir)
	require.NoError(t, err)
	want := "[{{" + datadir.DeriveID("m0:1") + " m0:1} true true 7 false}] reign 3"
	for i := range 40 {
		want += "\n" + numbered(i)
	}
	require.Equal(t, want, got)
}

func TestElectorRefusesMissingFiles(t *testing.T) {
	t.Parallel()
	intact := writeCrashed(t)
	snapshot, err := filepath.Glob(filepath.Join(intact, snapshotsDir, "*"))
	require.NoError(t, err)
	name := filepath.Join(snapshotsDir, filepath.Base(snapshot[0]))
	for _, file := range []string{datadir.IdentityFile, logFile, journalFile, snapshotsDir, name + "/" + snapshotMetaFile, name + "/" + snapshotStateFile} {
		dir := damage.Copy(t, intact)
		require.NoError(t, os.RemoveAll(filepath.Join(dir, file)))
		_, err := loadMaster(t, dir)
		require.ErrorIs(t, err, election.ErrDamaged, file)
		require.ErrorContains(t, err, filepath.Join(dir, file))
	}
}

func TestVerifyChangesNothing(t *testing.T) {
	t.Parallel()
	dir := writeCrashed(t)
	before := damage.Copy(t, dir)
	_, err := Verify(dir)
	require.NoError(t, err)
	for _, name := range []string{logFile, journalFile, guardFile, datadir.IdentityFile} {
		was, _ := os.ReadFile(filepath.Join(before, name))
		is, _ := os.ReadFile(filepath.Join(dir, name))
		require.True(t, len(was) > 0 && bytes.Equal(was, is), name)
	}
	_, err = Verify(t.TempDir())
	require.ErrorIs(t, err, os.ErrNotExist)
}

// A flip anywhere in the headings or the records is damage, in the last record too. Without the
// commit marker, as after a power cut or from an earlier release, the last record counts as torn.
func TestParseJournalTellsDamageFromTornTail(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile(filepath.Join(writeCrashed(t), journalFile))
	require.NoError(t, err)
	data = data[:16<<10]
	g, want, err := parseJournal(data)
	require.NoError(t, err)
	last, end := 0, journalBegin
	for body := g.record(data, end); body != nil; body = g.record(data, end) {
		last, end = end, end+recordHead+len(body)
	}
	for _, marked := range []bool{true, false} {
		if !marked {
			clear(data[end:][:markerBytes])
		}
		for at := 0; at < end+markerBytes; at++ {
			if unused := at < journalBegin && at%journalSlot >= headerBytes; (unused || at > journalBegin+100 && at < last) && at%53 != 0 {
				continue
			}
			data[at] ^= 1 << (at % 8)
			_, got, err := parseJournal(data)
			data[at] ^= 1 << (at % 8)
			switch {
			case at >= end, at < journalBegin && at%journalSlot >= headerBytes:
				require.NoError(t, err, "offset %d", at)
				require.Len(t, got, len(want))
			case at >= last && !marked:
				require.NoError(t, err, "offset %d", at)
				require.Len(t, got, len(want)-1)
			default:
				require.Error(t, err, "offset %d", at)
			}
		}
	}
}

func FuzzParseJournal(f *testing.F) {
	g := generation{number: 4, salt: 7}
	f.Add(appendEntry(nil, &hraft.Log{Index: 1, Data: []byte("entry")}), g.marker(journalBegin))
	f.Fuzz(func(t *testing.T, body, rest []byte) {
		data := make([]byte, journalBegin)
		copy(data, g.header())
		copy(data[journalSlot:], generation{number: 3}.header())
		data = append(data, uint64Bytes(uint64(len(body))<<32|uint64(g.checksum(journalBegin, body)))...)
		_, logs, err := parseJournal(append(append(data, body...), rest...))
		if err == nil && len(logs) > 0 {
			require.True(t, bytes.HasPrefix(body, appendEntry(nil, logs[0])))
		}
	})
}

// Format version 1 is raft-boltdb without a seal. Each side reads what the other has written.
func TestLibrary_BoltFileFormat(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), logFile)
	var written []*hraft.Log
	for i := range uint64(4) {
		var s logStore
		var err error
		l := hraft.Log{Data: []byte(numbered(int(i)))}
		if i%2 == 0 {
			s, err = raftboltdb.NewBoltStore(path)
		} else {
			s, err = openBolt(path)
			l = newEntry(l.Data)
		}
		require.NoError(t, err)
		for _, want := range written {
			var got hraft.Log
			require.NoError(t, s.GetLog(want.Index, &got))
			require.Equal(t, *want, got)
		}
		if term, err := s.GetUint64([]byte(keyTerm)); i > 0 {
			require.NoError(t, err)
			require.Equal(t, i, term)
		}
		l.Index, l.Term, l.AppendedAt = i+1, i+1, time.Unix(1e9, 5).UTC()
		written = append(written, &l)
		require.NoError(t, errors.Join(s.StoreLog(&l), s.SetUint64([]byte(keyTerm), i+1), s.Close()))
	}
}

// overwrite changes every copy of a text in a file in place.
func overwrite(t *testing.T, path, text string) {
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.Contains(content, []byte(text)))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.Write(bytes.ReplaceAll(content, []byte(text), bytes.ToUpper([]byte(text))))
	require.NoError(t, errors.Join(err, f.Close()))
}

// A leader whose files are damaged while it runs stops instead of passing the damage on.
func TestLeaderDoesNotReplicateDamage(t *testing.T) {
	t.Parallel()
	for _, file := range []string{logFile, snapshotsDir + "/*/" + snapshotStateFile} {
		dir := writeCrashed(t)
		synctest.Test(t, func(t *testing.T) {
			w := &testCluster{t: t, net: newMemNet()}
			m := w.start("m0:1", dir, nil)
			w.leader(m)
			path, _ := filepath.Glob(filepath.Join(dir, file))
			overwrite(t, path[0], "entry-")
			joiner := w.start("m1:1", t.TempDir(), newMemDisk(), func(c *Config) { c.Join, c.NodeID = true, "joiner" })
			_ = m.AddNonVoter(t.Context(), election.Peer{ID: "joiner", Address: "m1:1"})
			err := <-m.ended
			require.ErrorIs(t, err, election.ErrDamaged)
			require.ErrorContains(t, err, path[0])
			joiner.stop()
			require.NotContains(t, joiner.state.text(), "ENTRY")
		})
	}
}

// An entry that changes on the network is refused and sent again. One that changes in memory is
// never applied.
func TestEntryChecksum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		defer w.close()
		_, term := w.leader(w.nodes...)
		var flips atomic.Int32
		w.net.tamper(func(p []byte) []byte {
			if !bytes.Contains(p, []byte("precious")) || flips.Add(1) > 3 {
				return p
			}
			return bytes.ReplaceAll(p, []byte("precious"), []byte("Precious"))
		})
		_, err := propose(term, "precious")
		require.NoError(t, err)
		w.settle("precious", w.nodes...)
		require.Greater(t, flips.Load(), int32(3))
	})
	var fatal error
	state := &ledger{}
	entry := newEntry([]byte("precious"))
	entry.Data[0] ^= 1
	(&fsm{sm: state, fatal: func(err error) { fatal = err }}).Apply(&entry)
	require.ErrorContains(t, fatal, "does not match the checksum")
	require.Empty(t, state.text())
}

func TestRefill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		victim, third := w.others(leader)[0], w.others(leader)[1]
		proposeNumbered(t, term, 0, 5)
		victim.stop()
		oldID := datadir.DeriveID(victim.addr)
		usual := func(c *Config) { c.Bootstrap, c.NodeID = w.peers, oldID }
		require.NoError(t, os.WriteFile(filepath.Join(victim.dir, logFile), []byte("damaged"), 0o600))
		require.ErrorIs(t, <-w.start(victim.addr, victim.dir, nil, usual).ended, election.ErrDamaged)

		var self election.Peer
		refill := func(cluster string) (string, error) {
			return Refill(Config{Dir: victim.dir, NodeID: oldID, Cluster: cluster}, victim.addr, func(p election.Peer) error {
				self = p
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := leader.Remove(ctx, oldID); err != nil {
					return err
				}
				return leader.AddNonVoter(ctx, p)
			})
		}
		_, err := refill("other")
		require.ErrorIs(t, err, election.ErrFolderForeign)
		aside, err := refill("")
		require.NoError(t, err)
		require.NotEqual(t, oldID, self.ID)
		require.FileExists(t, filepath.Join(aside, logFile))
		_, err = Verify(victim.dir)
		require.NoError(t, err)

		// Until the leader reaches it, the master does not found a cluster, whatever its Config says.
		w.net.set(true, addrs(leader, third), addrs(victim))
		refilled := w.start(victim.addr, victim.dir, nil, func(c *Config) { c.NodeID = oldID })
		time.Sleep(10 * time.Second)
		members, err := refilled.Members(t.Context())
		require.NoError(t, err)
		require.Empty(t, members)
		refilled.stop()
		w.net.set(false, addrs(leader, third), addrs(victim))

		refilled = w.start(victim.addr, victim.dir, nil, usual)
		require.NoError(t, leader.Add(t.Context(), self))
		leader.stop()
		_, term = w.leader(third, refilled) // needs its vote
		proposeNumbered(t, term, 5, 6)
		w.settle(numbered(5), third, refilled)
		require.Contains(t, refilled.state.text(), numbered(0))
		third.stop()
		refilled.stop()
	})
}

func TestRefillFailures(t *testing.T) {
	t.Parallel()
	dir := writeCrashed(t)
	_, err := Refill(Config{Dir: dir}, "m0:1", func(election.Peer) error { return election.ErrDeposed })
	require.ErrorIs(t, err, election.ErrDeposed)
	v, err := Verify(dir)
	require.NoError(t, err, "a refill that the leader refuses changes nothing")
	require.Equal(t, uint64(45), v.LastIndex)

	_, err = moveAside(dir) // as if the process died before it wrote the new identity
	require.NoError(t, err)
	_, err = loadMaster(t, dir)
	require.ErrorIs(t, err, election.ErrDamaged)
	_, err = Refill(Config{Dir: dir}, "m0:1", func(election.Peer) error { return nil })
	require.NoError(t, err)
	v, err = Verify(dir)
	require.NoError(t, err)
	require.True(t, isRefilled(v.Node))
}

// Shrinking must not give a damaged entry a valid seal.
func TestBoltStore_ShrinkFindsDamage(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), logFile)
	s, err := openBolt(path)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.StoreLogs([]*hraft.Log{{Index: 1, Data: make([]byte, 2<<20)}, {Index: 2, Data: []byte(numbered(2))}}))
	overwrite(t, path, "entry-02")
	require.ErrorIs(t, s.DeleteRange(1, 1), election.ErrDamaged)
}

// The seal is current only if raft-boltdb commits exactly one transaction for Set.
func TestLibrary_BoltSetIsOneTransaction(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), logFile)
	s, err := openBolt(path)
	require.NoError(t, err)
	require.NoError(t, errors.Join(s.StoreLog(&hraft.Log{Index: 1}), s.Close()))
	found, err := readInventory(path)
	require.NoError(t, err)
	require.True(t, found.sealed)
}
