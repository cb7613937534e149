package raft

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// The library keeps a snapshot in snapshots/TERM-INDEX-MILLISECONDS.
const (
	snapshotsDir      = "snapshots"
	snapshotMetaFile  = "meta.json"
	snapshotStateFile = "state.bin"
	unfinishedSuffix  = ".tmp"
)

// A snapshotStore is the library's, with two gaps closed. The library checksums the state but not
// the metadata, which names the masters, and it passes over a snapshot that it cannot read.
type snapshotStore struct {
	*hraft.FileSnapshotStore
	dir     string
	newest  uint64      // index of the newest snapshot when the store was opened, or 0
	damaged func(error) // stops the elector

	// highest is at least the index of each snapshot, finished or not.
	highest atomic.Uint64
}

func openSnapshots(dir string, logger hclog.Logger, damaged func(error)) (*snapshotStore, error) {
	found, err := verifySnapshots(dir)
	if err != nil {
		return nil, err
	}
	if err := removeUnfinishedSnapshots(dir); err != nil {
		return nil, err
	}
	files, err := hraft.NewFileSnapshotStoreWithLogger(dir, keepSnapshots, logger)
	if err != nil {
		return nil, fmt.Errorf("raft: open snapshots: %w", err)
	}
	s := &snapshotStore{FileSnapshotStore: files, dir: dir, damaged: damaged}
	for _, snap := range found {
		s.newest = max(s.newest, snap.index)
		if err := sealSnapshot(snap.path); err != nil {
			return nil, err
		}
	}
	s.highest.Store(s.newest)
	return s, nil
}

// removeUnfinishedSnapshots deletes what a crash during a snapshot has left, which the library only
// skips. The caller has locked the directory.
func removeUnfinishedSnapshots(dir string) error {
	entries, _ := os.ReadDir(filepath.Join(dir, snapshotsDir)) // verifySnapshots has reported a failure
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), unfinishedSuffix) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, snapshotsDir, e.Name())); err != nil {
			return fmt.Errorf("raft: remove an unfinished snapshot: %w", err)
		}
	}
	return nil
}

// Create implements hraft.SnapshotStore.
func (s *snapshotStore) Create(version hraft.SnapshotVersion, index, term uint64, c hraft.Configuration, configured uint64,
	t hraft.Transport) (hraft.SnapshotSink, error) {
	for seen := s.highest.Load(); seen < index; seen = s.highest.Load() {
		s.highest.CompareAndSwap(seen, index)
	}
	sink, err := s.FileSnapshotStore.Create(version, index, term, c, configured, t)
	if err != nil {
		s.removeUnstarted(term, index)
		return nil, err
	}
	return sealingSink{sink, filepath.Join(s.dir, snapshotsDir, sink.ID())}, nil
}

// removeUnstarted deletes the directory that a failed Create has left. A snapshot that is being
// written has a state file, and stays.
func (s *snapshotStore) removeUnstarted(term, index uint64) {
	dir := filepath.Join(s.dir, snapshotsDir)
	names, _ := fs.Glob(os.DirFS(dir), fmt.Sprintf("%d-%d-*%s", term, index, unfinishedSuffix))
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name, snapshotStateFile)); errors.Is(err, fs.ErrNotExist) {
			_ = os.RemoveAll(filepath.Join(dir, name)) // the next start tries again
		}
	}
}

// Open implements hraft.SnapshotStore. It finds damage that happened while the master was running.
func (s *snapshotStore) Open(id string) (*hraft.SnapshotMeta, io.ReadCloser, error) {
	path := filepath.Join(s.dir, snapshotsDir, id)
	meta, state, err := s.FileSnapshotStore.Open(id)
	if errors.Is(err, fs.ErrNotExist) { // a newer snapshot has replaced it
		return nil, nil, err
	}
	if why := verifySnapshot(path, err != nil); errors.Is(why, election.ErrDamaged) {
		s.damaged(fmt.Errorf("raft: %w", why))
		if err == nil {
			err = state.Close()
		}
		return nil, nil, errors.Join(why, err)
	}
	if err != nil {
		return nil, nil, err
	}
	return meta, openedSnapshot{state, position{Term: meta.Term, Index: meta.Index}}, nil
}

// An openedSnapshot is a snapshot's state, and the last entry that it covers.
type openedSnapshot struct {
	io.ReadCloser
	last position
}

// A sealingSink seals a finished snapshot, and frees the disk space of one that failed.
type sealingSink struct {
	hraft.SnapshotSink
	path string
}

func (s sealingSink) Close() error {
	if err := s.finish(s.SnapshotSink.Close); err != nil {
		return err
	}
	return sealSnapshot(s.path)
}

func (s sealingSink) Cancel() error { return s.finish(s.SnapshotSink.Cancel) }

// finish calls the library's Close or Cancel, and removes the remains if that fails. After a write
// error the library leaves the state file open, perhaps unlinked, so only truncating frees its space.
func (s sealingSink) finish(end func() error) error {
	unfinished := s.path + unfinishedSuffix
	var state *os.File
	if runtime.GOOS != "windows" { // where an open file keeps its directory from being renamed
		state, _ = os.OpenFile(filepath.Join(unfinished, snapshotStateFile), os.O_WRONLY, 0)
		defer state.Close()
	}

	err := end()
	if err == nil {
		return nil
	}

	_, missing := os.Stat(s.path) // Close can also fail after the snapshot is in place
	if state != nil && errors.Is(missing, fs.ErrNotExist) {
		err = errors.Join(err, state.Truncate(0))
	}
	return errors.Join(err, os.RemoveAll(unfinished))
}

// sealSnapshot adds a checksum to the metadata, unless it has one or the snapshot is gone.
func sealSnapshot(path string) error {
	path = filepath.Join(path, snapshotMetaFile)
	content, err := os.ReadFile(path)
	if err == nil {
		var sealed bool
		if _, sealed, err = integrity.UnsealJSON(path, content); !sealed {
			err = datadir.WriteFile(path, integrity.SealJSON(content))
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

type snapshotName struct {
	path              string
	term, index, time uint64
}

// verifySnapshots checks the complete snapshots in a data directory and returns them, newest first.
func verifySnapshots(dir string) ([]snapshotName, error) {
	entries, err := os.ReadDir(filepath.Join(dir, snapshotsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("raft: %w", err)
	}
	var found []snapshotName
	for _, e := range entries {
		n := snapshotName{path: filepath.Join(dir, snapshotsDir, e.Name())}
		if _, err := fmt.Sscanf(e.Name(), "%d-%d-%d", &n.term, &n.index, &n.time); err == nil && e.IsDir() && !strings.HasSuffix(e.Name(), unfinishedSuffix) {
			found = append(found, n)
		}
	}
	slices.SortFunc(found, func(a, b snapshotName) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.time, a.time))
	})
	for i, n := range found {
		kept := i < keepSnapshots // the others were being removed and may lack files
		err := verifySnapshot(n.path, kept)
		if missing := new(fs.PathError); errors.Is(err, fs.ErrNotExist) && errors.As(err, &missing) {
			if !kept {
				continue
			}
			err = integrity.Damaged(missing.Path, "it is missing")
		}
		if i > 0 && errors.Is(err, election.ErrDamaged) {
			return nil, fmt.Errorf("raft: %w (a newer snapshot is intact, so it is enough to remove %s)", err, n.path)
		}
		if err != nil {
			return nil, fmt.Errorf("raft: %w", err)
		}
	}
	return found, nil
}

// verifySnapshot checks the metadata of a snapshot, and optionally its state.
func verifySnapshot(path string, state bool) error {
	var meta struct {
		hraft.SnapshotMeta
		CRC []byte
	}
	metaPath, statePath := filepath.Join(path, snapshotMetaFile), filepath.Join(path, snapshotStateFile)
	if _, err := integrity.ReadJSON(metaPath, &meta); err != nil {
		return err
	}
	if meta.ID != filepath.Base(path) || !strings.HasPrefix(meta.ID, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) || meta.Version != 1 {
		return integrity.Damaged(metaPath, "it describes snapshot %q, version %d, of term %d and entry %d", meta.ID, meta.Version, meta.Term, meta.Index)
	}
	if !state {
		return nil
	}
	f, err := os.Open(statePath)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	size, err := io.Copy(sum, f)
	if err == nil && (size != meta.Size || !bytes.Equal(sum.Sum(nil), meta.CRC)) {
		err = integrity.Damaged(statePath, "its size or checksum does not match %s", snapshotMetaFile)
	}
	return err
}
